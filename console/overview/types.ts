/** The responses of the HTTP API that the overview shows. */
import type * as Responses from "../../lib/admin/v1/responses.ts";

export type Cluster = Responses.Cluster;

export type Broker = Responses.Broker;

export type SeriesName = keyof SeriesSet;

export type SeriesSet = Responses.ClusterHistory["cluster"];

export type NodeHistory = Responses.ClusterHistory["nodes"][number];

export type History = Responses.ClusterHistory;
