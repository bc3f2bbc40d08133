/** Wraps the master key with the Transit API of Vault or OpenBao. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, messageOf, tryParseJson } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { openClient } from '#common/http/outgoing';
import type { DataFolder } from '../folder/data-folder.ts';
import { idOf, type KeyFile, type KeyLine } from './key-files.ts';

const VaultKey = Type.Object({
  address: Type.String(),
  /** `MOUNT/NAME`. The mount may begin with a namespace. */
  key: Type.String(),
  /** Read at each use, so that an agent can renew the token. */
  tokenFile: Type.String(),
});
export type VaultKey = Static<typeof VaultKey>;

const WrappedKey = Type.Object({
  format: Type.Literal('pileus-wrapped-key'),
  version: Type.Literal(1),
  vault: VaultKey,
  ciphertext: Type.String(),
});
type WrappedKey = Static<typeof WrappedKey>;

const Answer = Type.Object({ data: Type.Record(Type.String(), Type.Unknown()) });
const Refusal = Type.Object({ errors: Type.Array(Type.String()) });
const timeoutMs = 10_000;

/** Returns the text of the key's file. */
export async function wrapKey(vault: VaultKey, line: KeyLine): Promise<string> {
  const ciphertext = await transit(vault, 'encrypt', Buffer.from(line).toString('base64'));
  const file: WrappedKey = { format: 'pileus-wrapped-key', version: 1, vault, ciphertext };
  return `${JSON.stringify(file, null, 2)}\n`;
}

export async function unwrapKey(text: string, id: string): Promise<KeyLine> {
  const { vault, ciphertext } = parseWrappedKey(text);
  const line = String(Buffer.from(await transit(vault, 'decrypt', ciphertext), 'base64'));
  if (idOf(line) === id) return line;
  const message = `Vault at ${vault.address} returns another key than the master key ${id}. Check its key ${vault.key}`;
  throw new Failure('denied', 'vault-failed', message);
}

export const readKeyFile = (folder: DataFolder, { path }: KeyFile): string =>
  folder.files.readFileSync(folder.path(path), 'utf8');

export function parseWrappedKey(text: string): WrappedKey {
  const file = tryParseJson(text);
  if (Value.Check(WrappedKey, file)) return file;
  const message =
    'The file of the wrapped master key in secrets/ is damaged, or of a newer release. Start with the exported key: pileus up --master-key FILE';
  throw new Failure('corrupt', 'data-damaged', message);
}

async function transit(vault: VaultKey, action: 'encrypt' | 'decrypt', input: string) {
  const [given, wanted] =
    action === 'encrypt' ? ['plaintext', 'ciphertext'] : ['ciphertext', 'plaintext'];
  const path = vault.key.replace(/[^/]+$/, (name) => `${action}/${name}`);
  const { status, body } = await post(vault, path, { [given]: input });
  const output = Value.Check(Answer, body) ? body.data[wanted] : undefined;
  if (status === 200 && typeof output === 'string') return output;
  const errors = Value.Check(Refusal, body) ? body.errors : ['not an answer of the Transit API'];
  const reason = errors.join('; ').replace(/\s+/g, ' ').trim();
  const remedy =
    status === 403
      ? `Check that the token in ${vault.tokenFile} is valid, and may update ${path}`
      : status === 503
        ? 'Unseal Vault'
        : `Check the address, and that the Transit key ${vault.key} exists`;
  const message = `Vault at ${vault.address} answers ${status} (${reason}). ${remedy}`;
  throw new Failure(status >= 500 ? 'busy' : 'denied', 'vault-failed', message);
}

async function post({ address, tokenFile }: VaultKey, path: string, request: object) {
  const token = readOperatorFile(tokenFile).trim();
  if (!/^[!-~]+$/.test(token)) {
    const message = `${tokenFile} does not hold a Vault token. Write the token alone into it`;
    throw new Failure('invalid', 'vault-failed', message);
  }
  const [{ request: send }, client] = await Promise.all([import('undici'), openClient(address)]);
  try {
    const { statusCode, body } = await send(`${address}/v1/${path}`, {
      dispatcher: client,
      method: 'POST',
      headers: { 'x-vault-token': token, 'content-type': 'application/json' },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(timeoutMs),
    });
    return { status: statusCode, body: tryParseJson(await body.text()) };
  } catch (cause) {
    const message = `Vault at ${address} cannot be reached (${messageOf(cause)}). Check that it runs`;
    throw new Failure('unreachable', 'vault-failed', message, { cause });
  } finally {
    await client.destroy();
  }
}
