/** A menu for rare and destructive actions. Source: the pattern "Menu Button" of the ARIA Authoring Practices. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

export interface MenuItem {
  readonly label: string;
  readonly isOffered: boolean;
  readonly isDestructive?: boolean;
  readonly dialog: (close: () => void) => ComponentChildren;
}

export function ActionMenu({ items }: { readonly items: readonly MenuItem[] }) {
  const [isOpen, setOpen] = useState(false);
  const [chosen, setChosen] = useState<string | null>(null);
  const button = useRef<HTMLButtonElement>(null);
  const offered = items.filter(({ isOffered }) => isOffered);
  if (offered.length === 0) return null;
  const close = (label: string | null) => {
    // A dialog returns the focus to the element that had it before.
    button.current!.focus();
    setOpen(false);
    setChosen(label);
  };
  return (
    <>
      <div
        class="menu"
        onFocusOut={({ currentTarget, relatedTarget }) => currentTarget.contains(relatedTarget as Node | null) || setOpen(false)}
        // Safari does not focus a clicked button, so the menu would close before the click.
        onMouseDown={(event) => event.preventDefault()}
      >
        <button
          type="button"
          class="button"
          ref={button}
          aria-haspopup="menu"
          aria-expanded={isOpen}
          onClick={() => isOpen ? close(null) : setOpen(true)}
        >
          Actions
        </button>
        {isOpen && <Items items={offered} onClose={close} />}
      </div>
      {offered.find(({ label }) => label === chosen)?.dialog(() => setChosen(null))}
    </>
  );
}

function Items({ items, onClose }: { readonly items: readonly MenuItem[]; readonly onClose: (chosen: string | null) => void }) {
  const menu = useRef<HTMLDivElement>(null);
  const focus = (at: number) => [...menu.current!.querySelectorAll("button")].at(at % items.length)!.focus();
  useLayoutEffect(() => focus(0), []);
  const onKey = (event: KeyboardEvent, at: number) => {
    if (event.key === "Escape") onClose(null);
    const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
    // The shortcuts of the view must not react to the keys of the menu.
    event.stopPropagation();
    if (next === undefined) return;
    event.preventDefault();
    focus(next);
  };
  return (
    <div role="menu" aria-label="Actions" ref={menu}>
      {items.map(({ label, isDestructive }, at) => (
        <button
          key={label}
          type="button"
          role="menuitem"
          tabIndex={-1}
          class={isDestructive ? "button danger" : "button"}
          onClick={() => onClose(label)}
          onKeyDown={(event) => onKey(event, at)}
        >
          {label}
        </button>
      ))}
    </div>
  );
}
