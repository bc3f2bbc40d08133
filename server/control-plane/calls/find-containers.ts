/** Searches a project's containers by name, under the object store's own access rules. */

import type { FindContainers } from '#core/control';
import type { Identity } from '#core/identity';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import { adaptIdentity } from '../../workers/authenticator.ts';

export interface FindContainersParts {
  readonly objects: ObjectStore;
  readonly identity: Identity;
}

/** A substring search covers this many names. Beyond them only prefixes match. */
const scannedMax = 1_000;

export function containerFinder(parts: FindContainersParts): FindContainers {
  const { objects } = parts;
  return async ({ token, projectId }, text, limit) => {
    const authenticator = adaptIdentity(parts.identity);
    const account = accountOf(projectId);
    const identity = await authenticator.validateToken(token, {
      method: 'GET',
      path: `/v1/${account}`,
    });
    if (identity === undefined) return [];
    if (!(await objects.mayRead({ identity }, account, undefined))) return [];
    const needle = text.toLowerCase();
    const [beginning, first] = await Promise.all([
      objects.accounts.listContainers(account, { prefix: text, limit }),
      objects.accounts.listContainers(account, { limit: scannedMax }),
    ]);
    const names = [...beginning.entries, ...first.entries].flatMap(({ name }) => name ?? []);
    const matches = names.filter((name) => name.toLowerCase().includes(needle));
    return [...new Set(matches)].slice(0, limit);
  };
}
