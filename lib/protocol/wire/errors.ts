/** Errors that encoders and decoders throw. They carry no Kafka error code: the broker chooses the code for the response. */

/** Thrown if received bytes violate the protocol. */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
  /**
   * @param context name of the message.
   * @param field path inside the message, such as `topics[].partitions[].index`.
   * @param offset position of the invalid byte.
   */
  constructor(readonly context: string, readonly field: string, readonly problem: string, readonly offset: number) {
    super(`Cannot decode ${context || "bytes"}: ${field || "value"} ${problem} (byte ${offset})`);
  }
}

/** Thrown if a value does not fit the type of its field. The cause is a bug in the code that created the message. */
export class EncodeError extends Error {
  override readonly name = "EncodeError";
  constructor(readonly context: string, readonly field: string, readonly problem: string) {
    super(`Cannot encode ${context || "bytes"}: ${field || "value"} ${problem}`);
  }
}
