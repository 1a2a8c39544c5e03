/**
 * The directories of a simulated disk. As in ext4, directory changes go to a journal and become durable when the directory is synced.
 * A power loss keeps a random prefix of the unsynced changes and discards the rest.
 */
import { type DirectoryEntry, IoFailed } from "../../io/mod.ts";
import type { Draws } from "../random.ts";
import { SimFile } from "./file.ts";

export class SimDirectory {
  readonly kind = "directory";
  readonly entries = new Map<string, TreeNode>();
  readonly durable = new Map<string, TreeNode>();
}

export type TreeNode = SimFile | SimDirectory;

interface Location {
  readonly directory: SimDirectory;
  readonly name: string;
}
/**
 * A change that sets the directory entry `to` to the file or directory `node`. A null `node` removes the entry.
 * A rename also removes the entry `from`.
 */
interface Change {
  readonly sequence: number;
  readonly to: Location;
  readonly node: TreeNode | null;
  readonly from: Location | null;
}

export class DirectoryTree {
  readonly #root = new SimDirectory();
  /** For each file or directory: the directories in which it would still have an entry after a power loss. */
  readonly #durableParents = new Map<TreeNode, SimDirectory[]>();
  #journal: Change[] = [];
  #sequence = 0;
  /** Cache of paths that were split into their parts. */
  readonly #parts = new Map<string, readonly string[]>();
  /** Called when a file has lost its last directory entry, so that the disk can free its space. */
  readonly #onUnlinked: (file: SimFile) => void;

  constructor(onUnlinked: (file: SimFile) => void) {
    this.#onUnlinked = onUnlinked;
  }

  /** @throws {IoFailed} with the code `ENOENT`, `EEXIST` or `EISDIR`. */
  open(path: string, mode: "read" | "write" | "create" | "exclusive"): SimFile {
    const location = this.#locate("open", path);
    const found = location.directory.entries.get(location.name);
    if (found === undefined) {
      if (mode === "read" || mode === "write") throw new IoFailed("open", path, "ENOENT");
      const file = new SimFile();
      this.#change(location, file, null);
      return file;
    }
    if (mode === "exclusive") throw new IoFailed("open", path, "EEXIST");
    if (found.kind === "directory") throw new IoFailed("open", path, "EISDIR");
    return found;
  }

  list(path: string): readonly DirectoryEntry[] {
    const entries = Array.from(this.directory("list", path).entries, ([name, { kind }]): DirectoryEntry => ({ name, kind }));
    return entries.sort((a, b) => a.name < b.name ? -1 : 1);
  }

  makeDirectory(path: string): void {
    let directory = this.#root;
    for (const name of this.#partsOf(path)) {
      let next = directory.entries.get(name);
      if (next === undefined) this.#change({ directory, name }, next = new SimDirectory(), null);
      if (next.kind !== "directory") throw new IoFailed("make directory", path, "EEXIST");
      directory = next;
    }
  }

  rename(from: string, to: string): void {
    const source = this.#locate("rename", from);
    const target = this.#locate("rename", to);
    const node = source.directory.entries.get(source.name);
    const replaced = target.directory.entries.get(target.name);
    if (node === undefined) throw new IoFailed("rename", from, "ENOENT");
    if (node === replaced) return;
    if (replaced?.kind === "directory" && replaced.entries.size > 0) throw new IoFailed("rename", to, "ENOTEMPTY");
    this.#change(target, node, source);
  }

  removeFile(path: string): void {
    const location = this.#locate("remove", path);
    const file = location.directory.entries.get(location.name);
    if (file === undefined) throw new IoFailed("remove", path, "ENOENT");
    if (file.kind === "directory") throw new IoFailed("remove", path, "EISDIR");
    this.#change(location, null, null);
  }

  /**
   * Removes a directory with its content, starting with the innermost entries.
   * @param entriesMax stops after this many entries, to simulate a process that dies during the call.
   */
  removeDirectory(path: string, entriesMax = Infinity): void {
    const parts = this.#partsOf(path);
    const name = parts.at(-1);
    const parent = this.#find(parts, parts.length - 1);
    if (name === undefined || parent?.kind !== "directory") return;
    const directory = parent.entries.get(name);
    if (directory?.kind !== "directory") return;
    const locations = [...locationsBelow(directory), { directory: parent, name }];
    for (const location of locations.slice(0, entriesMax)) this.#change(location, null, null);
  }

  /** @throws {IoFailed} with the code `ENOENT` or `ENOTDIR`. */
  directory(op: string, path: string): SimDirectory {
    const parts = this.#partsOf(path);
    const node = this.#find(parts, parts.length);
    if (node === undefined) throw new IoFailed(op, path, "ENOENT");
    if (node.kind !== "directory") throw new IoFailed(op, path, "ENOTDIR");
    return node;
  }

  /** Returns the directory at this path, or null. */
  find(path: string): SimDirectory | null {
    const parts = this.#partsOf(path);
    const node = this.#find(parts, parts.length);
    return node?.kind === "directory" ? node : null;
  }

  /** Sequence number of the latest change. Read it when a sync starts, and pass it to `endSync` later. */
  get lastChange(): number {
    return this.#sequence;
  }

  /**
   * Completes the sync of a directory.
   * @param sequence sequence number of the latest change when the sync started. Later changes stay unsynced.
   */
  endSync(directory: SimDirectory, sequence: number): void {
    // A move between two directories becomes durable only together with all changes before it.
    let all = 0;
    for (const change of this.#journal) {
      if (change.sequence <= sequence && touches(change, directory) && movesBetweenDirectories(change)) all = change.sequence;
    }
    this.#journal = this.#journal.filter((change) => {
      const durable = change.sequence <= all || change.sequence <= sequence && touches(change, directory);
      if (durable) this.#makeDurable(change);
      return !durable;
    });
  }

  /**
   * Simulates a power loss: keeps a random prefix of the unsynced directory changes and discards the rest.
   * @returns the files that still exist.
   */
  losePower(draws: Draws): ReadonlySet<SimFile> {
    const kept = draws.chance(0.3) ? 0 : draws.chance(0.3) ? this.#journal.length : draws.below(this.#journal.length + 1);
    for (const change of this.#journal.slice(0, kept)) this.#makeDurable(change);
    this.#journal = [];
    const files = new Set<SimFile>();
    const visit = (directory: SimDirectory): void => {
      directory.entries.clear();
      for (const [name, node] of directory.durable) {
        directory.entries.set(name, node);
        if (node.kind === "directory") visit(node);
        else {
          node.links = files.has(node) ? node.links + 1 : 1;
          files.add(node);
        }
      }
    };
    visit(this.#root);
    return files;
  }

  /** Returns whether the file or directory would still have a path after a power loss. */
  isDurable(node: TreeNode): boolean {
    return node === this.#root || (this.#durableParents.get(node) ?? []).some((directory) => this.isDurable(directory));
  }

  /** Yields all files with their paths, ordered by path. */
  *files(): Generator<readonly [path: string, file: SimFile]> {
    yield* filesBelow(this.#root, "");
  }

  #change(to: Location, node: TreeNode | null, from: Location | null): void {
    const replaced = to.directory.entries.get(to.name);
    if (from !== null) from.directory.entries.delete(from.name);
    if (node === null) to.directory.entries.delete(to.name);
    else to.directory.entries.set(to.name, node);
    if (node?.kind === "file" && from === null) node.links++;
    if (replaced?.kind === "file" && --replaced.links === 0) this.#onUnlinked(replaced);
    this.#journal.push({ sequence: ++this.#sequence, to, node, from });
  }

  #makeDurable({ to, node, from }: Change): void {
    if (from !== null && from.directory.durable.get(from.name) === node) this.#setDurable(from, null);
    this.#setDurable(to, node);
  }

  #setDurable({ directory, name }: Location, node: TreeNode | null): void {
    const before = directory.durable.get(name);
    if (before === node) return;
    if (before !== undefined) {
      const parents = this.#durableParents.get(before)!;
      parents.splice(parents.indexOf(directory), 1);
      if (parents.length === 0) this.#durableParents.delete(before);
    }
    if (node === null) directory.durable.delete(name);
    else {
      directory.durable.set(name, node);
      const parents = this.#durableParents.get(node);
      if (parents === undefined) this.#durableParents.set(node, [directory]);
      else parents.push(directory);
    }
  }

  /** Looks up the path formed by the first `count` components of `parts`. Returns the file or directory, if it exists. */
  #find(parts: readonly string[], count: number): TreeNode | undefined {
    let node: TreeNode | undefined = this.#root;
    for (let at = 0; at < count; at++) node = node?.kind === "directory" ? node.entries.get(parts[at]!) : undefined;
    return node;
  }

  #locate(op: string, path: string): Location {
    const parts = this.#partsOf(path);
    const directory = this.#find(parts, parts.length - 1);
    if (parts.length === 0 || directory?.kind !== "directory") throw new IoFailed(op, path, "ENOENT");
    return { directory, name: parts.at(-1)! };
  }

  #partsOf(path: string): readonly string[] {
    let parts = this.#parts.get(path);
    if (parts === undefined) this.#parts.set(path, parts = partsOf(path));
    return parts;
  }
}

export const partsOf = (path: string): string[] => path.split("/").filter((part) => part !== "" && part !== ".");

const touches = ({ to, from }: Change, directory: SimDirectory): boolean => to.directory === directory || from?.directory === directory;
const movesBetweenDirectories = ({ to, from }: Change): boolean => from !== null && from.directory !== to.directory;

function locationsBelow(directory: SimDirectory): Location[] {
  return [...directory.entries].flatMap((
    [name, node],
  ) => [...(node.kind === "directory" ? locationsBelow(node) : []), { directory, name }]);
}

function* filesBelow(directory: SimDirectory, path: string): Generator<readonly [string, SimFile]> {
  const inOrder = [...directory.entries].sort(([a], [b]) => a < b ? -1 : 1);
  for (const [name, node] of inOrder) {
    if (node.kind === "directory") yield* filesBelow(node, `${path}/${name}`);
    else yield [`${path}/${name}`, node];
  }
}
