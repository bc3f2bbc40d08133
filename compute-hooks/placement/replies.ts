/** Helpers for Placement's responses and path parameters. */

import type { ApiReply } from '#core/api';
import { parameter, type Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { missing } from '../failures.ts';
import { type Provider, type ProviderSnapshot, readProviders } from './snapshot.ts';

/** From 1.15, responses forbid caching. */
export const uncachedReply = (
  core: ComputeCore,
  { minor }: Request,
  body: unknown,
  status = 200,
): ApiReply => ({
  status,
  body,
  ...(minor >= 15
    ? {
        headers: {
          'Cache-Control': 'no-cache',
          'Last-Modified': new Date(core.clock.nowUs() / 1000).toUTCString(),
        },
      }
    : {}),
});

export const noContentReply: ApiReply = { status: 204 };

export const idOf = (text: string): string =>
  text
    .toLowerCase()
    .replaceAll('-', '')
    .replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');

export function providerIn({ providers }: ProviderSnapshot, id: string): Provider {
  const provider = providers.get(id) ?? providers.get(idOf(id));
  if (provider !== undefined) return provider;
  throw missing(`No resource provider with uuid ${id.slice(0, 64)} found`);
}

export const providerInPath = async (core: ComputeCore, request: Request): Promise<Provider> =>
  providerIn(await readProviders(core, core.db), parameter(request, 'uuid'));
