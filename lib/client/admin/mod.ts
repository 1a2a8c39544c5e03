/**
 * The admin client: inspects and changes a cluster. Each call has one timeout, `requestTimeoutMs`. `close` also closes the connection pool.
 */
import type { Io } from "../../io/mod.ts";
import { openCluster } from "../pool.ts";
import type {
  AclFilter,
  AdminApi,
  ConfigChange,
  ConfigResource,
  NewAcl,
  NewTopic,
  PartitionTransaction,
  QuotaEntity,
} from "../admin_types.ts";
import type { ClientOptions, Cluster, OffsetAndMetadata, Position, TopicPartition } from "../types.ts";
import { createAcls, deleteAcls, listAcls } from "./acls.ts";
import { alterConfigs, describeConfigs } from "./configs.ts";
import { AdminContext } from "./context.ts";
import { electLeaders } from "./elections.ts";
import { alterGroupOffsets, deleteGroupOffsets, listGroupOffsets } from "./group_offsets.ts";
import { deleteGroups, describeGroups, listGroups, removeGroupMembers } from "./groups.ts";
import { changeVoter, describeCluster, describeLogDirs, describeQuorum } from "./nodes.ts";
import { alterQuotas, listQuotas } from "./quotas.ts";
import { deleteRecords, describeProducers, listOffsets } from "./records.ts";
import { alterShareGroupOffsets, deleteShareGroupOffsets, listShareGroupOffsets } from "./share_offsets.ts";
import {
  abortTransaction,
  describeTransactions,
  fenceProducers,
  findHangingTransactions,
  listTransactions,
  type TransactionFilter,
} from "./transactions.ts";
import { createPartitions, createTopics, deleteTopics, describeTopics, listTopics } from "./topics.ts";
import { deleteUsers, listUsers, setPassword } from "./users.ts";

/**
 * Creates an admin client without connecting. Its first request opens a connection.
 * @param cluster connection pool. The admin client's `close` also closes the pool.
 * @throws {KafkaError} `INVALID_CONFIG`
 */
export function openAdmin(io: Io, options: ClientOptions, cluster: Cluster = openCluster(io, options)): AdminApi {
  return new Admin(new AdminContext(io, cluster));
}

/** Kafka's default of `transaction.max.timeout.ms`. */
const TRANSACTION_MS_MAX = 900_000;

class Admin implements AdminApi {
  readonly #context: AdminContext;

  constructor(context: AdminContext) {
    this.#context = context;
  }

  createTopics(topics: readonly NewTopic[], { validateOnly = false }: { readonly validateOnly?: boolean } = {}) {
    return createTopics(this.#context, topics, validateOnly);
  }
  deleteTopics(names: readonly string[]) {
    return deleteTopics(this.#context, names);
  }
  listTopics({ internal = false }: { readonly internal?: boolean } = {}) {
    return listTopics(this.#context, internal);
  }
  describeTopics(names: readonly string[]) {
    return describeTopics(this.#context, names);
  }
  createPartitions(totals: Readonly<Record<string, number>>, { validateOnly = false }: { readonly validateOnly?: boolean } = {}) {
    return createPartitions(this.#context, totals, validateOnly);
  }
  deleteRecords(before: readonly (TopicPartition & { readonly offset: number })[]) {
    return deleteRecords(this.#context, before);
  }
  listOffsets(at: readonly (TopicPartition & { readonly position: Position })[]) {
    return listOffsets(this.#context, at);
  }
  describeConfigs(resources: readonly ConfigResource[]) {
    return describeConfigs(this.#context, resources);
  }
  alterConfigs(
    changes: readonly { readonly resource: ConfigResource; readonly changes: readonly ConfigChange[] }[],
    { validateOnly = false }: { readonly validateOnly?: boolean } = {},
  ) {
    return alterConfigs(this.#context, changes, validateOnly);
  }
  listGroups({ states = [], types = [] }: { readonly states?: readonly string[]; readonly types?: readonly string[] } = {}) {
    return listGroups(this.#context, states, types);
  }
  describeGroups(ids: readonly string[]) {
    return describeGroups(this.#context, ids);
  }
  deleteGroups(ids: readonly string[]) {
    return deleteGroups(this.#context, ids);
  }
  listGroupOffsets(group: string, partitions?: readonly TopicPartition[]) {
    return listGroupOffsets(this.#context, group, partitions ?? null);
  }
  alterGroupOffsets(group: string, offsets: readonly (TopicPartition & OffsetAndMetadata)[]) {
    return alterGroupOffsets(this.#context, group, offsets);
  }
  deleteGroupOffsets(group: string, partitions: readonly TopicPartition[]) {
    return deleteGroupOffsets(this.#context, group, partitions);
  }
  listShareGroupOffsets(group: string) {
    return listShareGroupOffsets(this.#context, group);
  }
  alterShareGroupOffsets(group: string, offsets: readonly (TopicPartition & { readonly offset: number })[]) {
    return alterShareGroupOffsets(this.#context, group, offsets);
  }
  deleteShareGroupOffsets(group: string, topics: readonly string[]) {
    return deleteShareGroupOffsets(this.#context, group, topics);
  }
  removeGroupMembers(group: string, members: readonly { readonly memberId?: string; readonly groupInstanceId?: string }[]) {
    return removeGroupMembers(this.#context, group, members);
  }
  describeCluster({ fenced = false }: { readonly fenced?: boolean } = {}) {
    return describeCluster(this.#context, fenced);
  }
  electLeaders(partitions: readonly TopicPartition[] | null, { isUnclean = false }: { readonly isUnclean?: boolean } = {}) {
    return electLeaders(this.#context, partitions, isUnclean);
  }
  describeLogDirs() {
    return describeLogDirs(this.#context);
  }
  describeProducers(partitions: readonly TopicPartition[]) {
    return describeProducers(this.#context, partitions);
  }
  changeVoter(id: number, isVoter: boolean) {
    return changeVoter(this.#context, id, isVoter);
  }
  describeQuorum() {
    return describeQuorum(this.#context);
  }
  listTransactions(filter: TransactionFilter = {}) {
    return listTransactions(this.#context, filter);
  }
  describeTransactions(ids: readonly string[]) {
    return describeTransactions(this.#context, ids);
  }
  fenceProducers(ids: readonly string[]) {
    return fenceProducers(this.#context, ids);
  }
  findHangingTransactions(
    partitions: readonly TopicPartition[],
    { olderThanMs = TRANSACTION_MS_MAX }: { readonly olderThanMs?: number } = {},
  ) {
    return findHangingTransactions(this.#context, partitions, olderThanMs);
  }
  abortTransaction(transaction: PartitionTransaction) {
    return abortTransaction(this.#context, transaction);
  }
  listUsers() {
    return listUsers(this.#context);
  }
  setPassword(user: string, password: string) {
    return setPassword(this.#context, user, password);
  }
  deleteUsers(names: readonly string[]) {
    return deleteUsers(this.#context, names);
  }
  listAcls(filter: AclFilter = {}) {
    return listAcls(this.#context, filter);
  }
  createAcls(acls: readonly NewAcl[]) {
    return createAcls(this.#context, acls);
  }
  deleteAcls(filters: readonly AclFilter[]) {
    return deleteAcls(this.#context, filters);
  }
  listQuotas() {
    return listQuotas(this.#context);
  }
  alterQuotas(entity: QuotaEntity, values: Readonly<Record<string, number | null>>) {
    return alterQuotas(this.#context, entity, values);
  }
  close(): Promise<void> {
    return this.#context.cluster.close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
