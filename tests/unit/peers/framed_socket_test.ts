import { expect, test } from "bun:test";
import { FramedSocket } from "../../../lib/peers/framed_socket.ts";
import { BufferPool, type BufferRef, type Io, type Socket } from "../../../lib/io/mod.ts";

const frameOf = (length: number, content: number): Buffer => {
  const frame = Buffer.alloc(4 + length, content);
  frame.writeInt32BE(length);
  return frame;
};

test("FramedSocket returns the buffers of frames to the pool when their last reference is released, or when it closes", () => {
  const kept: { readonly frame: Uint8Array; readonly bufferRef: BufferRef }[] = [];
  const socket = { write: () => 0, destroy() {} } as unknown as Socket;
  const framed = new FramedSocket({} as Io, socket, { bytesMin: 1, bytesMax: 1000 }, {
    onFrame(frame, bufferRef) {
      bufferRef.retain();
      kept.push({ frame, bufferRef });
    },
    onWritable() {},
    onClose() {},
  });
  const buffers = framed.buffers = new BufferPool({ idleBytesMax: 1 << 20 });
  const stream = Buffer.concat([frameOf(100, 1), frameOf(300, 2), frameOf(200, 3)]);
  for (let at = 0; at < stream.length - 50; at += 70) framed.onData(stream.subarray(at, Math.min(at + 70, stream.length - 50)));
  expect(kept.map(({ frame }) => [frame.length, ...new Set(frame)])).toEqual([[100, 1], [300, 2]]);
  expect(buffers.stats.pieces).toBe(3);
  for (const { bufferRef } of kept) bufferRef.release();
  framed.close("the test ends");
  expect(buffers.stats.pieces).toBe(0);
});
