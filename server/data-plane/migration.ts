/** Wires the migration from MinIO: its calls, its job, and the start by `PILEUS_MIGRATE_FROM`. */

import { Failure, isFailure, messageOf, retry, startJob } from '#common';
import { passGate } from '#common/outgoing-gate';
import type { Handlers } from '#core/control/calls/call-table';
import type { AdminCredentials } from '#core/identity';
import { writePrivate } from '#membership/folder/data-folder';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { migrationSourceFile } from '#membership/members/shared-paths';
import type { CloudStatus } from '#membership/status/cloud-status';
import { accountOf, type Handler } from '#proxy';
import type { MigrationSource } from '#replicator/foreign/migration/migration-source';
import type { Migrations } from '#replicator/foreign/migration/migrations';
import { readMigrationVariables } from '../interfaces/migration-variables.ts';
import type { ServerContext } from '../process/context.ts';
import { optionsOf } from './calls/import-calls.ts';
import type { Objects } from './objects.ts';
import type { DataPlaneParts } from './parts.ts';
import type { Storage } from './storage.ts';

export interface MigrationControl {
  readonly calls: Handlers<'migration-'>;
  /** On one machine, the variable's migration has created buckets and keys when this returns. */
  prepare(handler: Handler): Promise<void>;
}

type Parts = DataPlaneParts & Storage & Objects & { status(): Promise<CloudStatus> };

const pollMs = 3_000;
/** MinIO may be starting at the same time. */
const sourceRetries = { attemptsMax: 30, firstMs: 500, maxMs: 2_000 };

export function openMigration(
  parts: Parts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): MigrationControl {
  const { folder, membership } = parts;
  const outgoing = outgoingGateOf(folder);
  const s3 = Promise.withResolvers<Handler>();
  let loaded: Promise<Migrations> | undefined;
  const load = () =>
    (loaded ??= s3.promise.then((handler) => loadMigrations(parts, context, handler)));
  let wanted = readMigrationVariables(process.env);

  const start = async (asked: NonNullable<typeof wanted>, options: object) => {
    const { from, accessKey, secretKey, caFile } = { ...readAdministrator(parts), ...asked };
    passGate(outgoing, 'migrate from MinIO');
    const isFolder = from.startsWith('/');
    if (isFolder && membership.isMember)
      throw new Failure(
        'invalid',
        'import-refused',
        `The other members cannot read ${from}. Run MinIO on it, and give its address`,
      );
    const source: MigrationSource = isFolder
      ? { folder: from }
      : { endpoint: from, accessKey, secretKey, ...(caFile !== undefined && { caFile }) };
    await (await load()).start(source, options);
  };
  /** The variable starts only the first migration, so it may stay set. */
  const startWanted = async () => {
    if (wanted === undefined || outgoing.isClosed()) return;
    const migrations = await load();
    const last = await migrations.find();
    if (last === undefined || (last.state === 'configuring' && last.source === wanted.from)) {
      await start(wanted, {});
      await migrations.advance();
    }
    wanted = undefined;
  };
  const step = async (signal: AbortSignal) => {
    await startWanted();
    if (!folder.files.existsSync(folder.path(migrationSourceFile))) return 'idle' as const;
    const migrations = await load();
    // As a warning, the message reaches the output of a container.
    if (await migrations.advance(signal)) context.log.warn(await migrations.summary());
    return 'idle' as const;
  };
  let wake = () => {};
  const status = async () => await (await load()).status();
  const change = async (options: Parameters<Migrations['change']>[0]) => {
    await (await load()).change(options);
    wake();
    return await status();
  };
  return {
    prepare: async (handler) => {
      s3.resolve(handler);
      const isRetryable = (error: unknown) => {
        const isPassing =
          isFailure(error, 'unreachable') && wanted?.from.startsWith('http') === true;
        if (isPassing) context.log.warn(`waiting for MinIO: ${messageOf(error)}`);
        return isPassing;
      };
      if (!membership.isMember)
        await retry({ ...context, ...sourceRetries, isRetryable }, startWanted);
      const isPaused = () => parts.isPaused() || outgoing.isClosed();
      const job = startJob(
        { name: 'migration', remedy: 'Run `pileus migrate status`', step },
        { ...context, restRatio: 0, idleMs: pollMs, isPoll: true, isPaused },
      );
      wake = job.wake;
      opened.defer(() => job.stop());
    },
    calls: {
      'migration-start': async ({ bytesPerSecond, follows, ...asked }) => {
        await start(asked, optionsOf({ bytesPerSecond, follows }));
        wake();
        return await status();
      },
      'migration-status': status,
      'migration-finish': ({ acceptsCounts }) =>
        change({ follows: false, ...(acceptsCounts && { acceptsCounts }) }),
      'migration-cancel': () => change({ state: 'cancelled' }),
    },
  };
}

function readAdministrator({ folder }: Parts): Pick<AdminCredentials, 'accessKey' | 'secretKey'> {
  const text = folder.files.readFileSync(folder.path('secrets', 'admin.json'), 'utf8');
  const { accessKey, secretKey }: AdminCredentials = JSON.parse(text);
  return { accessKey, secretKey };
}

async function loadMigrations(parts: Parts, context: ServerContext, handler: Handler) {
  const [{ Migrations }, sources, { sendToOwnS3 }] = await Promise.all([
    import('#replicator/foreign/migration/migrations'),
    import('#replicator/foreign/migration/migration-source'),
    import('#proxy/s3/own-client'),
  ]);
  const { folder, objects, authenticator, salt: secret } = parts;
  const path = folder.path(migrationSourceFile);
  return new Migrations({
    ...{ ...context, objects, secret },
    hasTrustedProxies: context.settings.api.trustedProxies.length > 0,
    isRootOff: process.env.PILEUS_MIGRATE_ROOT_ACCESS === 'off',
    imports: await parts.imports.load(),
    roomBytes: async () => (await parts.status()).capacity.freeBytes,
    readSource: () => sources.readMigrationSource(path),
    writeSource: (source) =>
      writePrivate(folder.files, path, sources.renderMigrationSource(source)),
    administrator: async () => {
      const key = { ...readAdministrator(parts), region: context.settings.s3.region };
      const projectId = (await authenticator.s3Secret(key.accessKey))?.identity.projectId;
      if (projectId === undefined)
        throw new Failure(
          'conflict',
          'import-refused',
          "The administrator's S3 key was deleted. Make a new one with: pileus user rotate-admin",
        );
      return {
        account: accountOf(projectId),
        accessKey: key.accessKey,
        send: (request) => sendToOwnS3({ ...context, handler, key }, request),
      };
    },
  });
}
