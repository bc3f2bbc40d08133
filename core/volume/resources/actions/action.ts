/** The declaration of a volume action: its name, policy rule, schema and handler. */
import type { Static, TSchema } from 'typebox';
import { type ApiReply, compileSchema } from '#core/api';
import type { Request } from '../../caller.ts';
import type { VolumeRow } from '../../tables.ts';

export interface Action {
  readonly name: string;
  readonly policy: string;
  /** The minor microversion that added the action. */
  readonly since?: number | undefined;
  /** Returns the body's validation error, if any. */
  readonly check: (body: unknown) => string | undefined;
  /** `body` has passed `check`. */
  readonly run: (request: Request, volume: VolumeRow, body: unknown) => Promise<ApiReply>;
}

export function action<const S extends TSchema>(declaration: {
  readonly name: string;
  readonly policy: string;
  readonly since?: number;
  readonly body: S;
  readonly run: (request: Request, volume: VolumeRow, body: Static<S>) => Promise<ApiReply>;
}): Action {
  return {
    name: declaration.name,
    policy: declaration.policy,
    since: declaration.since,
    check: compileSchema(declaration.body),
    // The cast is safe, because `check` has validated the body.
    run: (request, volume, body) => declaration.run(request, volume, body as Static<S>),
  };
}

export const accepted: ApiReply = { status: 202 };
