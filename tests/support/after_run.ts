/** Cleanups for resources that several test files share. They run after the last file (`clean_up.ts`). */
export const afterRun: (() => Promise<unknown>)[] = [];
