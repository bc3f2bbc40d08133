/** Finds the resources that an earlier attempt created, through the service's own GET routes. */
import type { InsertedRow } from '#core/state';
import { commonFailure } from '../failures.ts';
import type { InProcessCall } from '../in-process-calls.ts';
import type { ApiReply, Caller, Route } from '../routes.ts';

export interface CreationLookup<C extends Caller> {
  readonly route: Route<C>;
  readonly routes: readonly Route<C>[];
  readonly path: string;
  readonly body: unknown;
  readonly headers: Readonly<Record<string, string>>;
  readonly ask: InProcessCall;
}

/** Requests `PATH/ID` for each inserted ID or name. */
export async function findCreated<C extends Caller>(
  { route, routes, path, body, headers, ask }: CreationLookup<C>,
  inserted: readonly InsertedRow[],
): Promise<ApiReply | undefined> {
  const below = `${route.path}/:`;
  const parameterName = routes
    .filter((other) => other.method === 'GET' && other.path.startsWith(below))
    .map((other) => other.path.slice(below.length))
    .find((rest) => !rest.includes('/'));
  // For example a server action: it was executed, but its response cannot be reconstructed.
  if (parameterName === undefined) throw commonFailure('answer-lost');
  const resources: unknown[] = [];
  const [many] = Object.entries(body ?? {}).find(([, value]) => Array.isArray(value)) ?? [];
  for (const id of new Set(inserted.flatMap((row) => [row.id, row[parameterName]]))) {
    if (id === undefined) continue;
    const at = `${path}/${encodeURIComponent(id)}`;
    const { status, text } = await ask({ method: 'GET', path: at, headers });
    if (status >= 500) throw commonFailure('creation-under-way');
    if (status !== 200) continue;
    const shown: unknown = JSON.parse(text);
    if (many === undefined) return { status: 201, body: shown };
    resources.push(...Object.values(shown ?? {}));
  }
  return many === undefined || resources.length === 0
    ? undefined
    : { status: 201, body: { [many]: resources } };
}
