/** The calls of `pileus target`, which `pileus apply` makes too. */
import { Type } from 'typebox';
import type { TargetComparison, TargetView } from '#proxy';
import { flag, integer, name, optional, takes, text } from '#wire/operator/call-table';

/** An empty value removes the secret. */
const secret = (lengthMax: number) => optional(Type.String({ maxLength: lengthMax }));

/** Absent fields keep their values. */
const change = {
  name,
  url: optional(text(4_096)),
  projects: optional(Type.Array(name, { maxItems: 200 })),
  audit: flag,
  format: Type.Optional(Type.Enum(['amazon', 'minio'])),
  timeoutMs: optional(integer(1, 600_000)),
  password: secret(4_096),
  token: secret(4_096),
  credentials: secret(8_192),
  ca: secret(16_384),
  cert: secret(16_384),
  privateKey: secret(8_192),
};

export const targetCallTable = {
  'target-list': takes({}).returns<readonly TargetView[]>(),
  /** What `target-set` would change, and whether the receiver could then be reached. */
  'target-compare': takes(change).returns<TargetComparison>(),
  /**
   * With `checks`, the call refuses a new address or new credentials unless it can connect with
   * them.
   */
  'target-set': takes({
    ...change,
    expects: Type.Optional(Type.Enum(['new', 'present'])),
    checks: flag,
  }).returns<TargetView>(),
  'target-remove': takes({ name }).returns<void>(),
  'target-test': takes({ name }).returns<void>(),
};
