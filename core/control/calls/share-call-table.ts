/** The calls of `pileus share`. */
import { Type } from 'typebox';
import type { ShareView } from '#core/volume';
import { flag, integer, name, optional, takes, text } from '#wire/operator/call-table';

export type ShareSummary = ShareView & { readonly project: string };

/** In bytes. It is rounded up to GiB. */
const size = integer(1, 2 ** 50);
const changes = {
  smb: flag,
  networks: optional(Type.Array(text(64), { maxItems: 64 })),
  snapshots: optional(text(100)),
};

export const shareCallTable = {
  'share-create': takes({
    ...changes,
    name,
    project: optional(name),
    size,
    encrypted: flag,
  }).returns<ShareSummary>(),
  'share-list': takes({ project: optional(name) }).returns<ShareSummary[]>(),
  'share-show': takes({ name }).returns<ShareSummary>(),
  'share-set': takes({ ...changes, name, size: optional(size) }).returns<ShareSummary>(),
  'share-delete': takes({ name }).returns<ShareSummary>(),
};
