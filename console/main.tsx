/** The entry point of the web console. `lib/io/real/console_page.ts` bundles it into one page. */
import "./ui/style.css";
import { render } from "preact";
import { App } from "./shell/app.tsx";

render(<App />, document.getElementById("console")!);
