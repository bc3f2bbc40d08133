import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { decodeHistory, encodeHistory } from '../history.ts';
import { reportOf } from '../history-report.ts';

const bytes = readFileSync(new URL('metrics-history-1.json', import.meta.url));

test('version 1 keeps its meaning', () => {
  const history = decodeHistory(bytes);
  expect(reportOf(history, 'minutes', 1_800_000_000).series).toEqual({
    requests: [20],
    client_errors: [2],
    server_errors: [1],
    received_bytes: [100],
    sent_bytes: [200],
    volume_reads: [3],
    volume_writes: [4],
    volume_read_bytes: [300],
    volume_written_bytes: [400],
    latency_p50_seconds: [0.0075],
    latency_p99_seconds: [0.00995],
    used_bytes: [4096],
  });
  expect(JSON.parse(String(encodeHistory(history)))).toEqual(JSON.parse(String(bytes)));
});

test('a newer version is refused', () => {
  const newer = JSON.stringify({ ...JSON.parse(String(bytes)), version: 2 });
  expect(() => decodeHistory(Buffer.from(newer))).toThrow(withCode('history-format'));
});
