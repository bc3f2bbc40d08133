/**
 * Moves everything from a MinIO (cli/DESIGN.md):
 *
 * 1. `configuring` creates the buckets with their rules and the IAM, and starts an import for each
 *    bucket. From then on clients can switch.
 * 2. `importing` waits for a verifying pass over all imports that finds no difference. Until the
 *    end, all imports follow the source.
 * 3. What the imports listed is compared with the source's own counts. A difference leads back to
 *    step 2.
 * 4. The configuration is read once more. What has changed is reported, and what is new is
 *    migrated. A new bucket leads back to step 2.
 * 5. The decision is stored, and the imports are completed.
 */

import {
  type Clock,
  Failure,
  inParallel,
  isFailure,
  type Logger,
  messageOf,
  type Random,
  randomHex,
} from '#common';
import { type ImportOptions, type ImportStatus, importRefused, type ObjectService } from '#objects';
import type { Imports } from '../import/imports.ts';
import { checkFolder, lastRunOf } from '../minio-folder/check-folder.ts';
import { Drive } from '../minio-folder/drive.ts';
import { folderConfiguration } from '../minio-folder/folder-configuration.ts';
import { comparable } from './canonical-form.ts';
import { findBucketConflict, refuseCollisions } from './collisions.ts';
import { compareCounts, lastPassUsOf } from './completion.ts';
import { ItemLedger } from './item-ledger.ts';
import { isActive, type Migration, MigrationRecords } from './migration-records.ts';
import { type MigrationStatus, renderOutcome } from './migration-report.ts';
import { addressOf, type MigrationSource, migrationSource } from './migration-source.ts';
import type { IamExport, MinioConfiguration } from './minio-configuration.ts';
import { OwnApi, type OwnRequest, type OwnResponse } from './own-api.ts';
import { ServerConfiguration } from './server-configuration.ts';
import {
  disabledRulesNote,
  disableOutdatedRules,
  readDocuments,
  revokePublicAccess,
  takeBucket,
} from './take-bucket.ts';
import { takeIam } from './take-iam.ts';

export interface Administrator {
  readonly account: string;
  readonly accessKey: string;
  send(request: OwnRequest): Promise<OwnResponse>;
}

export interface MigrationParts {
  readonly objects: ObjectService;
  readonly imports: Imports;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly secret: Buffer;
  readonly hasTrustedProxies: boolean;
  /** MinIO's environment had `MINIO_API_ROOT_ACCESS=off`, which its folder does not show. */
  readonly isRootOff: boolean;
  administrator(): Promise<Administrator>;
  /** The size of the objects that the cloud can still store. */
  roomBytes(): Promise<number>;
  readSource(): MigrationSource | undefined;
  writeSource(source: MigrationSource | undefined): void;
}

const bucketsInFlightMax = 8;

export class Migrations {
  private readonly parts: MigrationParts;
  private readonly records: MigrationRecords;

  private readonly open: (source: MigrationSource) => MinioConfiguration;

  constructor(parts: MigrationParts, open = (source: MigrationSource) => openMinio(source, parts)) {
    this.open = open;
    this.parts = parts;
    this.records = new MigrationRecords(parts.objects.records, parts.secret);
  }

  find(): Promise<Migration | undefined> {
    return this.records.find();
  }

  /**
   * Repeating the call for the source of an active migration changes only the key and the options.
   */
  async start(given: MigrationSource, options: ImportOptions): Promise<void> {
    const { clock, random, administrator } = this.parts;
    const address = addressOf(given);
    const isResumed = (last: Migration | undefined): last is Migration => {
      if (last === undefined) return false;
      if (isActive(last) && last.source !== address)
        throw importRefused(
          `A migration from ${last.source} is running. Wait for it, or cancel it`,
        );
      const first = 'folder' in given ? 'Run MinIO on the folder, and copy' : 'Copy';
      if (!isActive(last) && last.source === address)
        throw importRefused(
          `The migration from ${address} was already ${last.state}, and another would restore what was deleted since. ${first} single buckets with: pileus bucket import --again`,
        );
      return isActive(last);
    };
    const source = await this.examine(given, isResumed(await this.find()));
    const { account } = await administrator();
    const fresh = { id: randomHex(random, 6), source: address, account, startedUs: clock.nowUs() };
    const defaults = {
      state: 'configuring',
      follows: false,
      bytesPerSecond: 0,
      error: '',
    } as const;
    this.parts.writeSource(source);
    await this.records.update((last) =>
      isResumed(last) ? last : { version: 1, ...fresh, ...defaults, ...options },
    );
    await this.change(options);
  }

  /** Refuses a source before anything is changed, and adds what was learnt about it. */
  private async examine(source: MigrationSource, isResumed: boolean): Promise<MigrationSource> {
    const { administrator, objects, readSource, roomBytes } = this.parts;
    const server = 'folder' in source ? undefined : new ServerConfiguration(source, this.parts);
    const minio = this.open(source);
    const iam = await minio.iam();
    const region = await server?.findRegion();
    const located = { ...source, ...(region !== undefined && { region }) };
    if (isResumed) return { ...located, versioned: readSource()?.versioned ?? [] };
    const { account, send } = await administrator();
    const own = { api: new OwnApi(send), context: objects.internals.context, account };
    await refuseCollisions(own, await minio.buckets(), iam);
    const versioned =
      'folder' in located
        ? await checkFolder(new Drive(located.folder), await roomBytes())
        : await new ServerConfiguration(located, this.parts).findVersioned();
    return { ...located, versioned };
  }

  async change(
    change: ImportOptions & { readonly state?: 'cancelled'; readonly acceptsCounts?: boolean },
  ): Promise<void> {
    await this.records.update((present) => {
      if (present !== undefined && isActive(present)) return { ...present, ...change };
      throw importRefused('No migration is running. See: pileus migrate status');
    });
    const { acceptsCounts: _, ...options } = change;
    await this.applyOptions(options);
  }

  private async applyOptions(options: Parameters<Imports['change']>[1]): Promise<void> {
    if (Object.keys(options).length === 0) return;
    for (const { account, container: name, state } of await this.ownImports())
      if (state === 'active') await this.parts.imports.change({ account, name }, options);
  }

  async status(): Promise<MigrationStatus> {
    const migration = await this.find();
    if (migration === undefined)
      throw new Failure(
        'missing',
        'import-missing',
        'No migration was started. See: pileus migrate --help',
      );
    const { version: _, ...shown } = migration;
    const items = (await this.records.items(migration)).map(({ digest: _, ...item }) => item);
    const buckets = new Set(items.flatMap(({ kind, name }) => (kind === 'bucket' ? name : [])));
    const imports = (await this.ownImports()).filter(({ container }) => buckets.has(container));
    const ranMs = shown.source.startsWith('/') ? lastRunOf(new Drive(shown.source)) : undefined;
    const folder = { hasMinioRunSince: (ranMs ?? 0) > shown.startedUs / 1_000 };
    return { ...shown, items, imports, ...(ranMs !== undefined && { folder }) };
  }

  async summary(): Promise<string> {
    return renderOutcome(await this.status()).join(' ');
  }

  private async ownImports(): Promise<ImportStatus[]> {
    return (await this.parts.imports.list()).filter(({ source }) => source === migrationSource);
  }

  /** One process of a cloud calls this, again and again. True if it completed the migration. */
  async advance(signal?: AbortSignal): Promise<boolean> {
    const source = this.parts.readSource();
    const migration = source && (await this.find());
    if (migration === undefined || source === undefined) return false;
    if (addressOf(source) !== migration.source) return false;
    if (!isActive(migration)) {
      // A cancellation may have been interrupted. The root password is not needed any more.
      await this.applyOptions({ state: 'cancelled' });
      this.parts.writeSource(undefined);
      return false;
    }
    const update = (change: Partial<Migration>) => this.update(migration, change);
    try {
      const state = await this.nextState(migration, source, signal);
      if (state !== migration.state || migration.error !== '') await update({ state, error: '' });
      return state === 'completed';
    } catch (error) {
      if (isFailure(error)) await update({ error: messageOf(error) });
      throw error;
    }
  }

  private update({ id }: Migration, change: Partial<Migration>): Promise<void> {
    return this.records.update((now) =>
      now?.id === id && isActive(now) ? { ...now, ...change } : now,
    );
  }

  private async nextState(migration: Migration, source: MigrationSource, signal?: AbortSignal) {
    if (migration.state === 'configuring') {
      await this.configure(migration, source);
      return 'importing';
    }
    if (!migration.isDecided && !(await this.decide(migration, source, signal))) return 'importing';
    await this.applyOptions({ state: 'completed' });
    return 'completed';
  }

  /** Steps 2 to 5, without the end of the imports. */
  private async decide(migration: Migration, source: MigrationSource, signal?: AbortSignal) {
    if (migration.follows) return false;
    const { clock } = this.parts;
    const imports = await this.ownImports();
    // `finish` may have come while a bucket was being started, or may have been interrupted.
    if (imports.some(({ state, follows }) => state === 'active' && follows))
      await this.applyOptions({ follows: false });
    const lastPassUs = lastPassUsOf(imports, clock.nowUs());
    if (lastPassUs === undefined) return false;
    let { comparison } = migration;
    // A census of a folder costs as much as a pass, so it is taken at most once for each pass.
    if (comparison?.lastPassUs !== lastPassUs || !('folder' in source)) {
      const minio = this.open(source);
      const census = await minio.census(await minio.buckets(), signal);
      comparison = compareCounts(imports, census, lastPassUs);
      await this.update(migration, { comparison });
    }
    if (comparison.differing > 0 && !migration.acceptsCounts) return false;
    await this.configure(migration, source);
    const now = await this.ownImports();
    if (now.length > imports.length || lastPassUsOf(now, clock.nowUs()) === undefined) return false;
    await this.leaveCancelled(migration, now);
    await this.update(migration, { isDecided: true });
    return (await this.find())?.isDecided === true;
  }

  /** A cancelled import vanishes when its bucket is deleted, or imported from another source. */
  private async leaveCancelled(migration: Migration, imports: readonly ImportStatus[]) {
    const copied = new Set(imports.flatMap((one) => (one.state === 'cancelled' ? [] : one.bucket)));
    for (const item of await this.records.items(migration)) {
      if (item.kind !== 'bucket' || item.state !== 'taken' || copied.has(item.name)) continue;
      const notes = [...item.notes, 'Its import was cancelled, so objects may be missing.'];
      await this.records.putItem(migration, { ...item, state: 'left', notes });
    }
  }

  private async configure(migration: Migration, source: MigrationSource): Promise<void> {
    const minio = this.open(source);
    const { hasTrustedProxies, isRootOff, objects } = this.parts;
    const admin = await this.parts.administrator();
    const ledger = new ItemLedger(this.records, migration, await this.records.items(migration));
    const api = new OwnApi(admin.send);
    const { account, follows, bytesPerSecond } = migration;
    const createKey = (key: string) => objects.keys.makeKey(key);
    const buckets = await minio.buckets();
    await inParallel(buckets, bucketsInFlightMax, async (name) => {
      const documents = await readDocuments(minio, name);
      if (typeof documents === 'string') return await ledger.leave('bucket', name, documents);
      const hasVersions = source.versioned?.includes(name) === true;
      const request = { account, name, source: migrationSource, bucket: name, hasVersions };
      const startImport = async () => {
        const last = await this.parts.imports.find(request);
        // An interrupted start may have left an active import that nothing lists or runs.
        if (last?.source === migrationSource && last.state !== 'active') return;
        await this.parts.imports.start({ ...request, follows, bytesPerSecond });
      };
      await ledger.take({
        ...{ kind: 'bucket', name, ...comparable(documents) },
        findConflict: () => findBucketConflict(objects.internals.context, request),
        apply: () =>
          takeBucket({ api, hasTrustedProxies, startImport, createKey }, name, documents),
      });
    });
    const withDocuments = (turnOff: typeof revokePublicAccess) => async (name: string) => {
      const documents = buckets.includes(name) ? await readDocuments(minio, name) : {};
      // Rules that cannot be read may have been removed.
      return await turnOff(api, name, typeof documents === 'string' ? {} : documents, {
        hasTrustedProxies,
      });
    };
    await ledger.revoke('bucket', withDocuments(revokePublicAccess));
    const eachTime = { note: disabledRulesNote, repeats: true };
    await ledger.revoke('bucket', withDocuments(disableOutdatedRules), eachTime);
    const iam = await minio.iam();
    const rootKey = 'folder' in source ? admin.accessKey : source.accessKey;
    if (iam === undefined)
      await ledger.leave(
        'user',
        '*',
        'This release of MinIO cannot export users. Create them again.',
      );
    else {
      const all = { ...withRootKey(iam, source, admin), ...(isRootOff && { isRootOff }) };
      await takeIam({ api, ledger, rootKey, hasTrustedProxies, iam: all });
    }
    await ledger.noteDeletions();
  }
}

const openMinio = (source: MigrationSource, parts: MigrationParts): MinioConfiguration =>
  'folder' in source
    ? folderConfiguration(new Drive(source.folder))
    : new ServerConfiguration(source, parts);

/** Applications that use MinIO's root key keep it, as a service account of the administrator. */
function withRootKey(iam: IamExport, source: MigrationSource, admin: Administrator): IamExport {
  if ('folder' in source || source.accessKey === admin.accessKey) return iam;
  const { accessKey, secretKey } = source;
  const terms = { name: '', description: "MinIO's root user", expiration: '', policy: '' };
  const root = { ...terms, parent: accessKey, secretKey, isEnabled: true };
  return { ...iam, serviceAccounts: new Map([[accessKey, root], ...iam.serviceAccounts]) };
}
