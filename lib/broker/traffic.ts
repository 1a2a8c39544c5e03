/** The sizes of the batches that clients have written to this node and read from it. Replication is not included. */
export class Traffic {
  bytesIn = 0;
  recordsIn = 0;
  bytesOut = 0;
  recordsOut = 0;
}
