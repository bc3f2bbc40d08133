/** Where each command is declared, so that an invocation loads only the command that it runs. */
import type { Command } from 'commander';
import { loadFile } from './load-file.ts';

/**
 * The commands, in the groups and the order of the help. `master-key` is its file's
 * `masterKeyCommand`.
 */
export const commandGroups: Readonly<Record<string, Readonly<Record<string, URL>>>> = {
  Storage: {
    bucket: new URL('./commands/buckets/bucket.ts', import.meta.url),
    volume: new URL('./commands/volume/volume.ts', import.meta.url),
    share: new URL('./commands/share.ts', import.meta.url),
    user: new URL('./commands/users/user.ts', import.meta.url),
    quota: new URL('./commands/buckets/quota.ts', import.meta.url),
    disk: new URL('./commands/disks/disk.ts', import.meta.url),
    access: new URL('./commands/users/access.ts', import.meta.url),
    apply: new URL('./commands/tenants.ts', import.meta.url),
    export: new URL('./commands/tenants.ts', import.meta.url),
    verify: new URL('./commands/verify.ts', import.meta.url),
    backup: new URL('./commands/backup/backup.ts', import.meta.url),
    'master-key': new URL('./commands/master-key.ts', import.meta.url),
    migrate: new URL('./commands/buckets/migrate.ts', import.meta.url),
    target: new URL('./commands/target.ts', import.meta.url),
  },
  Operation: {
    up: new URL('./commands/up.ts', import.meta.url),
    down: new URL('./commands/down.ts', import.meta.url),
    status: new URL('./commands/status.ts', import.meta.url),
    doctor: new URL('./commands/doctor.ts', import.meta.url),
    logs: new URL('./commands/logs.ts', import.meta.url),
    tls: new URL('./commands/settings/tls.ts', import.meta.url),
    sftp: new URL('./commands/settings/sftp.ts', import.meta.url),
    settings: new URL('./commands/settings/settings.ts', import.meta.url),
    restart: new URL('./commands/members/upgrade.ts', import.meta.url),
    version: new URL('./commands/version.ts', import.meta.url),
    audit: new URL('./commands/journal.ts', import.meta.url),
    requests: new URL('./commands/requests/requests.ts', import.meta.url),
    top: new URL('./commands/requests/top.ts', import.meta.url),
    events: new URL('./commands/journal.ts', import.meta.url),
  },
  Cluster: {
    invite: new URL('./commands/members/join.ts', import.meta.url),
    join: new URL('./commands/members/join.ts', import.meta.url),
    node: new URL('./commands/node.ts', import.meta.url),
    ring: new URL('./commands/ring/ring.ts', import.meta.url),
    maintenance: new URL('./commands/members/maintenance.ts', import.meta.url),
    upgrade: new URL('./commands/members/upgrade.ts', import.meta.url),
    failover: new URL('./commands/members/failover.ts', import.meta.url),
    recover: new URL('./commands/members/failover.ts', import.meta.url),
  },
  Regions: {
    region: new URL('./commands/regions/region.ts', import.meta.url),
    policy: new URL('./commands/regions/policy.ts', import.meta.url),
    conflict: new URL('./commands/regions/policy.ts', import.meta.url),
  },
  Compute: {
    server: new URL('./commands/server.ts', import.meta.url),
    image: new URL('./commands/image.ts', import.meta.url),
    network: new URL('./commands/network.ts', import.meta.url),
    stack: new URL('./commands/stack.ts', import.meta.url),
    operation: new URL('./commands/operation.ts', import.meta.url),
    host: new URL('./commands/host.ts', import.meta.url),
  },
  Advanced: {
    address: new URL('./commands/members/address.ts', import.meta.url),
    ca: new URL('./commands/members/ca.ts', import.meta.url),
    'data-key': new URL('./commands/data-key.ts', import.meta.url),
    clock: new URL('./commands/members/clock.ts', import.meta.url),
    csi: new URL('./commands/csi.ts', import.meta.url),
    run: new URL('./commands/run.ts', import.meta.url),
    prepare: new URL('./commands/run.ts', import.meta.url),
    completion: new URL('./commands/completion.ts', import.meta.url),
  },
  Developers: {
    demo: new URL('./commands/demo.ts', import.meta.url),
    bench: new URL('./commands/bench.ts', import.meta.url),
    testbed: new URL('./commands/testbed.ts', import.meta.url),
    test: new URL('./commands/test.ts', import.meta.url),
    sim: new URL('./commands/sim.ts', import.meta.url),
  },
};

export const commandFiles = new Map(Object.values(commandGroups).flatMap(Object.entries<URL>));

/** Synchronous, because any text that is printed may mention a command (`hints.ts`). */
export function loadCommand(name: string): Command | undefined {
  const file = commandFiles.get(name);
  if (file === undefined) return undefined;
  const declaration = `${name.replace(/-(.)/g, (_, letter) => letter.toUpperCase())}Command`;
  return loadFile(file)[declaration]();
}
