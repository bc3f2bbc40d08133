/**
 * Named, versioned data keys. Each version is a row, wrapped with the master key, which is in
 * no table. New objects use the newest version, and record it so that they stay readable after a
 * rotation.
 *
 * The rows of a key can be lost with their devices, and the key then looks as if it had never been
 * used. A new version is therefore numbered by the clock, so that no object can already name it.
 */
import { Buffer } from 'node:buffer';
import {
  type Clock,
  decryptGcm,
  encryptGcm,
  type Facts,
  gcmNonceBytes,
  type Random,
} from '#common';
import { type MasterSecret, Sealer } from '#common/crypto/master-keys';
import type { RowRef, StoredRow, Tables } from '#quorum';
import { objectFailure } from '../failures.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';

const table = 'object-key';
export const defaultKeyName = 'default';
const nameForm = /^[\w./:@=+-]{1,256}$/;
const versionDigits = 5;

export interface DataKey {
  readonly name: string;
  readonly version: number;
  readonly createdUs: number;
  /** No object used this version when its retirement ended. The version still decrypts. */
  readonly isRetired: boolean;
}

interface OpenKey extends DataKey {
  readonly key: Buffer;
}

export interface KeyStoreOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly random: Random;
  /** The master key, which wraps the data keys. */
  readonly secret: MasterSecret;
}

const knownMax = 1_000;
/** How late a process may notice a rotation. */
export const newestCacheMs = 10_000;
/** These keys are created at their first use. The second is Amazon's name for its own key. */
const builtInNames = [defaultKeyName, 'alias/aws/s3'];

export class KeyStore {
  private readonly options: KeyStoreOptions;
  private readonly sealer: Sealer;
  private readonly known = new Map<string, OpenKey>();
  /** Caches each key's newest version, which bounds how late a rotation is noticed. */
  private readonly newest = new Map<string, { readonly key: OpenKey; readonly untilMs: number }>();

  constructor(options: KeyStoreOptions) {
    this.options = options;
    this.sealer = new Sealer(options.secret, 'object keys', options.random);
  }

  /** A key store that reads from `tables`, with nothing cached. */
  over(tables: Tables): KeyStore {
    return new KeyStore({ ...this.options, tables });
  }

  /** Not paged, because there are few keys and versions. */
  async list(name: string): Promise<readonly DataKey[]> {
    const page = await this.options.tables.list({ table, partition: name, limit: 10_000 });
    return page.entries.flatMap(({ row }) => (row === undefined ? [] : describe(name, row)));
  }

  /** Creates the next version of a key, or its first. */
  async rotate(name: string): Promise<DataKey> {
    checkName(name);
    const last = (await this.list(name)).at(-1)?.version;
    const { key: _, ...dataKey } = await this.create(name, last);
    this.newest.delete(name);
    return dataKey;
  }

  /** A mistyped name must not get a key of its own. */
  async checkExists(name: string): Promise<void> {
    checkName(name);
    if (builtInNames.includes(name) || this.newest.has(name)) return;
    if ((await this.list(name)).length > 0) return;
    const message = `There is no data key ${name}. Check the name, or create the key with \`pileus data-key create ${name}\``;
    throw objectFailure('encryption-key-missing', message, { facts: { name } });
  }

  async markRetired(name: string, below: number): Promise<void> {
    const mark = (row: StoredRow | undefined) =>
      row ? jsonRowValue('k', { ...new JsonRow('k', row.meta).values, retired: true }) : 'keep';
    for (const { version, isRetired } of await this.list(name))
      if (version < below && !isRetired)
        await this.options.tables.update(refOf(name, version), mark, { frees: true });
  }

  /**
   * Returns a function that rewraps a key from an earlier version with version `target`. That
   * function returns undefined for a key of any other version.
   */
  async rewrapper(name: string, target: number): Promise<(wrapped: string) => string | undefined> {
    const keys = new Map<number, Buffer>();
    for (const { version } of await this.list(name))
      if (version < target) keys.set(version, (await this.versionOf(name, version)).key);
    const { key } = await this.versionOf(name, target);
    return (wrapped) => {
      const [version, text = ''] = wrapped.split('.');
      // An object whose version is lost stays as it is, and `verify` names it.
      const former = keys.get(Number(version));
      return former && `${target}.${wrap(key, unwrap(former, text), this.options.random)}`;
    };
  }

  /** A key for one body, in plaintext and (`sealed`) wrapped with the newest data key. */
  async makeKey(
    name: string,
    supplied?: Buffer,
  ): Promise<{ readonly key: Buffer; readonly sealed: string }> {
    const dataKey = await this.newestOf(name);
    const key = supplied ?? this.options.random.bytes(32);
    const wrapped = wrap(dataKey.key, key, this.options.random);
    return { key, sealed: `${dataKey.version}.${wrapped}` };
  }

  async openKey(name: string, wrapped: string): Promise<Buffer> {
    const cut = wrapped.indexOf('.');
    const dataKey = await this.versionOf(name, Number(wrapped.slice(0, cut)));
    return unwrap(dataKey.key, wrapped.slice(cut + 1));
  }

  /** Unwraps synchronously. Undefined unless the data key is cached. */
  openCached(name: string, wrapped: string): Buffer | undefined {
    const cut = wrapped.indexOf('.');
    const dataKey = this.known.get(`${Number(wrapped.slice(0, cut))} ${name}`);
    return dataKey === undefined ? undefined : unwrap(dataKey.key, wrapped.slice(cut + 1));
  }

  private async newestOf(name: string): Promise<OpenKey> {
    checkName(name);
    const nowMs = this.options.clock.monotonicMs();
    const known = this.newest.get(name);
    if (known !== undefined && known.untilMs > nowMs) return known.key;
    const version = (await this.list(name)).at(-1)?.version;
    const key = await (version === undefined ? this.create(name) : this.versionOf(name, version));
    if (this.newest.size >= knownMax) this.newest.clear();
    this.newest.set(name, { key, untilMs: nowMs + newestCacheMs });
    return key;
  }

  private async versionOf(name: string, version: number): Promise<OpenKey> {
    const known = this.known.get(`${version} ${name}`);
    if (known !== undefined) return known;
    const row = await this.options.tables.get(refOf(name, version));
    if (row === undefined) {
      const message = `Version ${version} of the data key ${name} is missing. Check it with \`pileus data-key show ${name}\``;
      throw objectFailure('encryption-key-missing', message, { facts: { name, version } });
    }
    return this.remember(this.decode(name, row));
  }

  /** Callers that choose the same version get the same key. Other callers add a version each. */
  private async create(name: string, last = 0): Promise<OpenKey> {
    const nowS = Math.floor(this.options.clock.nowUs() / 1e6);
    const version = Math.max(nowS, last + 1, (this.newest.get(name)?.key.version ?? 0) + 1);
    const fresh = this.options.random.bytes(32);
    const wrapped = this.sealer.seal(fresh).toString('base64url');
    const value = jsonRowValue('k', { createdUs: this.options.clock.nowUs(), sealed: wrapped });
    await retryUnknownOutcome(() =>
      this.options.tables.update(refOf(name, version), (present) =>
        present === undefined ? value : 'keep',
      ),
    );
    // Only the row counts, since other processes cannot open what this process has only cached.
    this.known.delete(`${version} ${name}`);
    return await this.versionOf(name, version);
  }

  private decode(name: string, row: StoredRow): OpenKey {
    const values = new JsonRow('k', row.meta);
    const key = this.sealer.open(Buffer.from(values.text('sealed'), 'base64url'));
    if (key === undefined) throw undecryptable({ name });
    return { ...describe(name, row), key };
  }

  private remember(key: OpenKey): OpenKey {
    if (this.known.size >= knownMax) this.known.clear();
    this.known.set(`${key.version} ${key.name}`, key);
    return key;
  }
}

function describe(name: string, { sort, meta }: StoredRow): DataKey {
  const values = new JsonRow('k', meta);
  const [createdUs, isRetired] = [values.number('createdUs'), values.has('retired')];
  return { name, version: Number(sort), createdUs, isRetired };
}

function checkName(name: string): void {
  if (!nameForm.test(name)) {
    const message = 'Invalid data key name. Check its length and characters';
    throw objectFailure('encryption-key-missing', message, { facts: { length: name.length } });
  }
}

function refOf(name: string, version: number): RowRef {
  return { table, partition: name, sort: String(version).padStart(versionDigits, '0') };
}

function wrap(under: Buffer, secret: Buffer, random: Random): string {
  const nonce = random.bytes(gcmNonceBytes);
  return encryptGcm(under, secret, { nonce }).toString('base64url');
}

function unwrap(under: Buffer, text: string): Buffer {
  const key = decryptGcm(under, Buffer.from(text, 'base64url'));
  if (key === undefined) throw undecryptable({});
  return key;
}

function undecryptable(facts: Facts): Error {
  const message =
    "A stored key cannot be decrypted. Check that secrets/ has this cluster's newest master key, with `pileus master-key show`";
  return objectFailure('encryption-key-missing', message, { facts });
}
