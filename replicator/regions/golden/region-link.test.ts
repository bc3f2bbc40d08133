import { createPrivateKey, X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { systemClock, systemRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { ControlRecords } from '#quorum/control-records';
import { MemoryStore } from '../../../block-gateway/testing/memory-store.ts';
import { claimInvitation, parseInvitation } from '../invitations.ts';
import { encodeMessage } from '../link/messages.ts';
import { RegionRecord, RegionStore } from '../region-store.ts';

const golden = JSON.parse(fs.readFileSync(new URL('region-link-1.json', import.meta.url), 'utf8'));

test('a region record of version 1 opens, and admits one region with its token', async () => {
  const { tables } = new MemoryStore();
  await new ControlRecords(tables, 'region', RegionRecord).put('self', golden.record);
  const parts = { tables, secret: Buffer.alloc(32, 1), clock: systemClock, random: systemRandom };
  const { own, record } = await RegionStore.open(parts);
  const certificate = new X509Certificate(own.certificate);
  expect(certificate.checkPrivateKey(createPrivateKey(own.key))).toBe(true);

  const { secret, fingerprint } = parseInvitation(golden.token);
  expect(fingerprint).toBe(certificate.fingerprint256);
  const used = { ...record, invitations: claimInvitation(record, { secret, fingerprint: 'A' }, 0) };
  expect(claimInvitation(used, { secret, fingerprint: 'A' }, 0)).toEqual(used.invitations);
  expect(() => claimInvitation(used, { secret, fingerprint: 'B' }, 0)).toThrow(
    withCode('bad-token', /already used/),
  );
  expect(() => claimInvitation(record, { secret, fingerprint: 'A' }, 2 ** 53)).toThrow(
    withCode('bad-token', /expired/),
  );
});

test('this runtime encodes messages as regions of earlier releases read them', () => {
  expect(encodeMessage({ result: [1, 'a', Buffer.from('bytes')] }).toString('hex')).toBe(
    golden.message,
  );
});
