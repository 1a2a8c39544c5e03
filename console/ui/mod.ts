/** The parts that all views share. */
export * from "./api.ts";
export * from "./cluster.tsx";
export * from "./copy.ts";
export * from "./data.ts";
export * from "./dialog.tsx";
export * from "./form.tsx";
export * from "./format.ts";
export * from "./loss.tsx";
export * from "./menu.tsx";
export * from "./parts.tsx";
export * from "./permissions.ts";
export * from "./plot.tsx";
export * from "./preferences.ts";
export * from "./router.ts";
export * from "./states.tsx";
export * from "./table.tsx";
export * from "./toast.tsx";
