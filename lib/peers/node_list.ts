/**
 * Decides with which nodes this one keeps connections, and at which addresses (decision 55). Its sources are the settings, the cluster's
 * list of nodes, and what other nodes announce in the handshake. Does no I/O.
 */
import type { Address } from "../io/mod.ts";
import { type NodeId, type Uuid, ZERO_UUID } from "../protocol/mod.ts";

export interface PeerNode {
  readonly id: NodeId;
  /** Address of the node's listener for other nodes. */
  readonly address: Address;
}

export interface ListedNode extends PeerNode {
  /**
   * Whether the node is not at the address with which it has founded the cluster. Until then, the address in the settings is used, because
   * it may lead through a proxy. Null for a founder that has not reported its address yet.
   */
  readonly hasMoved: boolean | null;
}

/** The cluster's list of nodes at one Raft index. */
export interface ClusterList {
  readonly originId: Uuid;
  readonly index: number;
  readonly nodes: readonly ListedNode[];
}

/** The fields of the handshake with which a node says where it is, and how current its list is. */
export interface Announcement extends Address {
  readonly originId: Uuid;
  readonly listIndex: number;
  readonly hasMoved: boolean;
}

/** The announcement of a node whose cluster has no list. These are the defaults of the fields, so they are not sent. */
export const NO_ANNOUNCEMENT: Announcement = { originId: ZERO_UUID, listIndex: 0, hasMoved: false, host: "", port: 0 };

export const isSameAddress = (one: Address, other: Address): boolean => one.host === other.host && one.port === other.port;

export class NodeList {
  readonly #own: PeerNode;
  readonly #configured: ReadonlyMap<NodeId, Address>;
  /** The latest announcements of other nodes, until the list has caught up with them. */
  readonly #announced = new Map<NodeId, Announcement>();
  #list: ClusterList | null;
  /** A node without a list adopts the first origin that it sees, so that it never connects two clusters. */
  #originId: Uuid;
  /** The other nodes that had a list in their latest handshake. An adopted origin is forgotten when all have returned without one. */
  readonly #witnesses = new Set<number>();
  #hasMoved = false;
  /** Called when `nodes` may have changed. */
  onChange: () => void = () => {};

  /** @param configured the nodes in `controller.quorum.voters`. */
  constructor(own: PeerNode, configured: readonly PeerNode[], list: ClusterList | null) {
    this.#own = own;
    this.#configured = new Map(configured.map(({ id, address }) => [id, address]));
    this.#list = null;
    this.#originId = ZERO_UUID;
    if (list !== null) this.replace(list);
  }

  /** Null until this node has received the cluster's list. */
  get list(): ClusterList | null {
    return this.#list;
  }

  get announcement(): Announcement {
    if (this.#originId === ZERO_UUID) return NO_ANNOUNCEMENT;
    return { originId: this.#originId, listIndex: this.#list?.index ?? 0, hasMoved: this.#hasMoved, ...this.#own.address };
  }

  /** The nodes to connect to. */
  get nodes(): readonly PeerNode[] {
    const addresses = new Map(this.#list === null ? this.#configured : []);
    const choose = (id: NodeId, { host, port }: Address, hasMoved: boolean | null) =>
      addresses.set(id, (hasMoved ? undefined : this.#configured.get(id)) ?? { host, port });
    for (const { id, address, hasMoved } of this.#list?.nodes ?? []) choose(id, address, hasMoved);
    for (const [id, announcement] of this.#announced) choose(id, announcement, announcement.hasMoved);
    return Array.from(addresses, ([id, address]) => ({ id, address }));
  }

  /** Takes a list from the metadata or from another node. Ignores a list that is older than the current one. */
  replace(list: ClusterList): void {
    const before = this.#list;
    if (before !== null && list.index < before.index) return;
    this.#list = list;
    this.#originId = list.originId;
    const own = entryOf(list, this.#own.id);
    if (own !== undefined) {
      this.#hasMoved = own.hasMoved === true || own.hasMoved === false && !isSameAddress(own.address, this.#own.address);
    }
    const announcedBefore = this.#announced.size;
    for (const [id, announcement] of this.#announced) if (isOutdated(id, announcement, before, list)) this.#announced.delete(id);
    if (list.nodes !== before?.nodes || this.#announced.size < announcedBefore) this.onChange();
  }

  /** Call this after each successful handshake. */
  adoptOrigin(id: number, { originId, listIndex }: Announcement): void {
    if (this.#list !== null) return;
    if (listIndex > 0) this.#witnesses.add(id);
    else this.#witnesses.delete(id);
    if (this.#witnesses.size === 0) this.#originId = ZERO_UUID;
    else if (this.#originId === ZERO_UUID) this.#originId = originId;
  }

  /** Takes the address of another node from its announcement. The node may be missing in the list, if its own list is newer. */
  heard(id: NodeId, announcement: Announcement): void {
    if (announcement.originId === ZERO_UUID) return;
    const listed = entryOf(this.#list, id);
    if (listed === undefined && announcement.listIndex <= (this.#list?.index ?? 0)) return;
    if (listed === undefined || announcement.hasMoved && !isSameAddress(listed.address, announcement)) {
      this.#announced.set(id, announcement);
    } else if (!this.#announced.delete(id)) return;
    this.onChange();
  }
}

const entryOf = (list: ClusterList | null, id: NodeId): ListedNode | undefined => list?.nodes.find((node) => node.id === id);

/** Returns whether `list` knows better than an announcement: the node was removed later, or the list has its address or a later one. */
function isOutdated(id: NodeId, announcement: Announcement, before: ClusterList | null, list: ClusterList): boolean {
  if (list.index < announcement.listIndex) return false;
  const [old, listed] = [entryOf(before, id), entryOf(list, id)];
  if (listed === undefined || isSameAddress(listed.address, announcement)) return true;
  return old !== undefined && !isSameAddress(old.address, listed.address);
}
