/** The frame around all views: navigation, preferences and notices. */
import { AREAS } from "../areas.ts";
import { Empty, href, Page, route, Toasts } from "../ui/mod.ts";

export function App() {
  const [segment = "", ...path] = route.value.path;
  const area = AREAS.find((area) => area.segment === segment);
  return (
    <div class="shell">
      <header class="sidebar">
        <a class="brand" href="#/">Barnabas</a>
        <nav aria-label="Main">
          {AREAS.filter(({ isOffered }) => isOffered?.() ?? true).map((one) => (
            <a key={one.segment} href={href([one.segment])} aria-current={one === area ? "page" : undefined}>{one.label}</a>
          ))}
        </nav>
      </header>
      <main>
        {area ? <area.View key={segment} path={path} /> : (
          <Page title="Not found">
            <Empty title="There is no such page">Choose a page in the navigation.</Empty>
          </Page>
        )}
      </main>
      <Toasts />
    </div>
  );
}
