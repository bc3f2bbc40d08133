/** Frames with the fields that 88e80482 and later releases added to version 1 of the protocol. */
import { expect, test } from 'vitest';
import { readDeviceScan, readDeviceScanReply } from '../codec/device-scan-messages.ts';
import { type Frame, frameKind, readFrames } from '../codec/frames.ts';
import { readRowWrite, readStatus } from '../codec/messages.ts';
import { readAttemptOutcome } from '../codec/owner-messages.ts';
import { readGreeting, readRowReply } from '../codec/replies.ts';
import golden from './frame-extensions-1.json' with { type: 'json' };

const key = { table: 'object', partition: 'p', sort: 's', hash: 1 };
const version = { timeUs: 3, coordinator: 4, epoch: 4_096 };

function contentOf(hex: string, kind: number): Frame['content'] {
  const frames: Frame[] = [];
  readFrames(Buffer.from(hex, 'hex'), (frame) => frames.push(frame));
  expect(frames).toMatchObject([{ id: 12, device: 300, kind }]);
  return frames[0]?.content ?? expect.unreachable();
}

test('a welcome that offers gRPC', () => {
  const greeting = readGreeting(frameKind.welcome, contentOf(golden.welcome, frameKind.welcome));
  expect(greeting).toMatchObject({ protocol: 1, devices: [1], ringEpoch: 5, offersGrpc: true });
});

test('a row write with an epoch and a fence', () => {
  expect(readRowWrite(contentOf(golden.acceptRow, frameKind.acceptRow))).toMatchObject({
    key: { ...key, fence: { scope: 'f', epoch: 2 } },
    version,
    meta: Buffer.from('m'),
    body: Buffer.from('b'),
  });
});

test('the requests and a page of the change feed', () => {
  const requests = [golden.feedRequest, golden.feedStop];
  expect(requests.map((hex) => readDeviceScan(contentOf(hex, frameKind.survey)))).toEqual([
    { what: 'feed', after: 'a', trim: 't', newId: '1f', limit: 10 },
    { what: 'feed-stop' },
  ]);
  expect(readDeviceScanReply(contentOf(golden.feedPage, frameKind.surveyed)).feed).toEqual({
    changes: [{ key, version }],
    cursor: 'c',
    more: true,
    hasGap: true,
  });
});

test('the status of a device that lacks fragments', () => {
  const status = readStatus(contentOf(golden.rebuildingStatus, frameKind.status));
  expect(status).toMatchObject({ state: 'ok', rows: 2, lacksFragments: true });
});

test('the end of a rebuild', () => {
  expect(readDeviceScan(contentOf(golden.rebuilt, frameKind.survey))).toEqual({ what: 'rebuilt' });
});

test("an attempt for a row's owner, and its outcome", () => {
  expect(readRowWrite(contentOf(golden.writeRow, frameKind.writeRow))).toMatchObject({
    ...{ key, version, source: version, expected: { timeUs: 2, coordinator: 1 } },
    ...{ hasLost: true, body: Buffer.from('b') },
  });
  const outcome = readAttemptOutcome(contentOf(golden.written, frameKind.written));
  expect(outcome).toEqual({ outcome: 'refused', by: version });
});

test("a row's history", () => {
  expect(readRowReply(contentOf(golden.history, frameKind.row)).row?.history).toEqual({
    accepted: [{ version, source: { timeUs: 2, coordinator: 1 } }],
    isComplete: true,
  });
});
