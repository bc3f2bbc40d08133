/**
 * Named, versioned master keys. Each version is a row, wrapped with the cluster secret, which is in
 * no table. New objects use the newest version, and record it so that they stay readable after a
 * rotation.
 *
 * The rows of a key can be lost with their devices, and the key then looks as if it had never been
 * used. A new version is therefore numbered by the clock, so that no object can already name it.
 */
import { Buffer } from 'node:buffer';
import { hkdfSync } from 'node:crypto';
import { type Clock, decryptGcm, encryptGcm, gcmNonceBytes, type Random } from '#common';
import type { RowRef, StoredRow, Tables } from '#quorum';
import { objectFailure } from '../failures.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';

const table = 'object-key';
export const defaultKeyName = 'default';
const nameForm = /^[\w./:@=+-]{1,256}$/;
const versionDigits = 5;

export interface MasterKey {
  readonly name: string;
  readonly version: number;
  readonly createdUs: number;
}

interface OpenKey extends MasterKey {
  readonly key: Buffer;
}

export interface KeyStoreOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly random: Random;
  /** The cluster secret, which wraps the master keys. */
  readonly secret: Buffer;
}

const knownMax = 1_000;

export class KeyStore {
  private readonly options: KeyStoreOptions;
  private readonly root: Buffer;
  private readonly known = new Map<string, OpenKey>();
  /** Caches each key's newest version, which bounds how late a rotation is noticed. */
  private readonly newest = new Map<string, { readonly key: OpenKey; readonly untilMs: number }>();

  constructor(options: KeyStoreOptions) {
    this.options = options;
    this.root = Buffer.from(hkdfSync('sha256', options.secret, '', 'pileus object keys', 32));
  }

  /** The same keys as these tables have them, with nothing cached. */
  over(tables: Tables): KeyStore {
    return new KeyStore({ ...this.options, tables });
  }

  /** Not paged, because there are few keys and versions. */
  async list(name: string): Promise<readonly MasterKey[]> {
    const page = await this.options.tables.list({ table, partition: name, limit: 10_000 });
    return page.entries.flatMap(({ row }) =>
      row === undefined
        ? []
        : [
            {
              name,
              version: Number(row.sort),
              createdUs: new JsonRow('k', row.meta).number('createdUs'),
            },
          ],
    );
  }

  /** Creates the next version of a key, or its first. */
  async rotate(name: string): Promise<MasterKey> {
    checkName(name);
    const last = (await this.list(name)).at(-1)?.version;
    const { key: _, ...master } = await this.create(name, last);
    this.newest.delete(name);
    return master;
  }

  /** A data key for one body, in plaintext and (`sealed`) wrapped with the newest master key. */
  async makeKey(
    name: string,
    supplied?: Buffer,
  ): Promise<{ readonly key: Buffer; readonly sealed: string }> {
    const master = await this.newestOf(name);
    const key = supplied ?? this.options.random.bytes(32);
    const wrapped = wrap(master.key, key, this.options.random);
    return { key, sealed: `${master.version}.${wrapped}` };
  }

  async openKey(name: string, wrapped: string): Promise<Buffer> {
    const cut = wrapped.indexOf('.');
    const master = await this.versionOf(name, Number(wrapped.slice(0, cut)));
    return unwrap(master.key, wrapped.slice(cut + 1));
  }

  /** Unwraps synchronously. Undefined unless the master key is cached. */
  openCached(name: string, wrapped: string): Buffer | undefined {
    const cut = wrapped.indexOf('.');
    const master = this.known.get(`${Number(wrapped.slice(0, cut))} ${name}`);
    return master === undefined ? undefined : unwrap(master.key, wrapped.slice(cut + 1));
  }

  private async newestOf(name: string): Promise<OpenKey> {
    checkName(name);
    const nowMs = this.options.clock.monotonicMs();
    const known = this.newest.get(name);
    if (known !== undefined && known.untilMs > nowMs) return known.key;
    const version = (await this.list(name)).at(-1)?.version;
    const key = await (version === undefined ? this.create(name) : this.versionOf(name, version));
    if (this.newest.size >= knownMax) this.newest.clear();
    this.newest.set(name, { key, untilMs: nowMs + 10_000 });
    return key;
  }

  private async versionOf(name: string, version: number): Promise<OpenKey> {
    const known = this.known.get(`${version} ${name}`);
    if (known !== undefined) return known;
    const row = await this.options.tables.get(refOf(name, version));
    if (row === undefined) {
      const message = `Version ${version} of the master key ${name} is missing. Check it with \`pileus master-key show ${name}\``;
      throw objectFailure('encryption-key-missing', message, { facts: { name, version } });
    }
    return this.remember(this.decode(name, row));
  }

  /** Callers that choose the same version get the same key. Others add a version each. */
  private async create(name: string, last = 0): Promise<OpenKey> {
    const nowS = Math.floor(this.options.clock.nowUs() / 1e6);
    const version = Math.max(nowS, last + 1, (this.newest.get(name)?.key.version ?? 0) + 1);
    const fresh = this.options.random.bytes(32);
    const wrapped = wrap(this.root, fresh, this.options.random);
    const value = jsonRowValue('k', { createdUs: this.options.clock.nowUs(), sealed: wrapped });
    await retryUnknownOutcome(() =>
      this.options.tables.update(refOf(name, version), (present) =>
        present === undefined ? value : 'keep',
      ),
    );
    // Only the row counts, since other processes cannot open what this one merely remembers.
    this.known.delete(`${version} ${name}`);
    return await this.versionOf(name, version);
  }

  private decode(name: string, row: StoredRow): OpenKey {
    const values = new JsonRow('k', row.meta);
    const key = unwrap(this.root, values.text('sealed'), { name });
    return { name, version: Number(row.sort), createdUs: values.number('createdUs'), key };
  }

  private remember(key: OpenKey): OpenKey {
    if (this.known.size >= knownMax) this.known.clear();
    this.known.set(`${key.version} ${key.name}`, key);
    return key;
  }
}

function checkName(name: string): void {
  if (!nameForm.test(name)) {
    const message = 'Invalid master key name. Check its length and characters';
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

function unwrap(under: Buffer, text: string, facts = {}): Buffer {
  const key = decryptGcm(under, Buffer.from(text, 'base64url'));
  if (key === undefined) {
    const message =
      'A stored key cannot be decrypted. Check that secrets/salt belongs to this cluster';
    throw objectFailure('encryption-key-missing', message, { facts });
  }
  return key;
}
