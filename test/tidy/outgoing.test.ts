/** A restored cloud changes nothing outside itself, so each client of another system is listed. */
import { expect, test } from 'vitest';
import { sources } from './sources.ts';

const connects =
  /\b(dispatcherFor|systemTrust|clientTrust|sendToStore|sendS3)\(|'(undici|ioredis|ldapts)'\)|^import (pg|\{.*\}) from '(pg|undici)'/m;
const feed = 'replicator/feed/lazy-replication.ts';
const start = 'server/original-systems.ts';
const onlyReads = '';

/** For each client, by the beginning of its path, the file in which it passes the gate. */
const gates: Record<string, string> = {
  'block-gateway/backup-stores/': 'block-gateway/backup-stores/s3-backups.ts',
  'cloud/baremetal/redfish-connection.ts': 'cloud/baremetal/redfish-connection.ts',
  'core/identity/directory/': onlyReads,
  'core/identity/federation/': onlyReads,
  'cloud/image/content/web-download.ts': 'server/control-plane/metering/alarms.ts',
  'cloud/metering/prometheus/remote-writer.ts': 'cloud/metering/prometheus/remote-writer.ts',
  // Its messages only make a control plane poll early.
  'core/operations/redis-waker.ts': onlyReads,
  'core/state/': start,
  'common/http/acme-client.ts': 'membership/tls/acme-certificate.ts',
  'compute-hooks/drivers/libvirt/esx-libvirt.ts': start,
  'failover/database/sql-session.ts': start,
  // Transit encrypts and decrypts, and stores nothing.
  'membership/keys/vault.ts': onlyReads,
  'proxy/s3/notify/': 'proxy/s3/notify/courier.ts',
  'proxy/swift/containers/sync-sender.ts': feed,
  'replicator/foreign/replication-targets.ts': feed,
  'replicator/foreign/sources/': 'replicator/foreign/sources/open-source.ts',
};

test('each client of another system passes the outgoing gate, or only reads', () => {
  const all = sources();
  const shared = /^(test|bench|tools|cli|dashboard)\/|^common\/http\/(outgoing|s3-|store-)/;
  const unlisted = all
    .filter(({ path, text, isTest }) => !isTest && !shared.test(path) && connects.test(text))
    .filter(({ path }) => !Object.keys(gates).some((known) => path.startsWith(known)));
  expect(unlisted.map(({ path }) => path)).toEqual([]);
  const gated = all.filter(({ text }) =>
    /passGate\(|outgoing\?\.isClosed|restored-copy'/.test(text),
  );
  expect(gated.map(({ path }) => path)).toEqual(
    expect.arrayContaining(Object.values(gates).filter(Boolean)),
  );
});
