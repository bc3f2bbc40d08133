/** The operator calls behind `pileus region protect`. */
import { Type } from 'typebox';
import {
  type ArgumentsOf,
  flag,
  type HandlersOf,
  integer,
  name,
  optional,
  takes,
} from '#wire/operator/call-table';
import type { ProtectionOutcome, UnderReplicatedLine } from './protection-status.ts';

export type ProtectionHandlers = HandlersOf<typeof protectionCallTable>;
export type ProtectArguments = ArgumentsOf<typeof protectionCallTable, 'region-protect'>;

export const protectionCallTable = {
  'region-protect': takes({
    replace: optional(Type.Array(Type.Object({ lost: name, by: name }), { maxItems: 32 })),
    without: optional(Type.Array(name, { maxItems: 32 })),
    /** The command's previous call has started the copies. */
    resumes: flag,
  }).returns<ProtectionOutcome>(),
  'region-under-replicated': takes({
    kind: Type.Enum(['bucket', 'volume']),
    after: optional(Type.String({ maxLength: 1_024 })),
    limit: integer(1, 1_000),
  }).returns<UnderReplicatedLine[]>(),
};
