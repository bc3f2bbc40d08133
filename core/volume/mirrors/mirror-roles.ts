/** Predicates and constants of a mirror's row. */
import type { MirrorRow } from '../tables.ts';
import type { PeerRegion, RegionView } from './mirror-link.ts';
import { pinPrefix } from './mirror-rules.ts';

export const noTransfer = { next_pin: null, next_at_us: 0, next_offset: 0 } as const;

/** As `next_pin`: the content must be reset before any batch is applied. */
export const resetting = `${pinPrefix}resetting`;

export const newMirror = {
  ...noTransfer,
  pin: null,
  pin_at_us: 0,
  replaces: null,
  revision: 0,
  fork_order: 0,
  verified_at_us: 0,
  scan_at_us: 0,
  scan_offset: 0,
} as const;

type Role = Pick<MirrorRow, 'role'>;

export const isSending = ({ role }: Role): boolean => role === 'primary' || role === 'demoting';

export const isPassive = ({ role }: Role): boolean => role === 'secondary' || role === 'yielding';

export const isUsable = ({ role }: Role): boolean => role === 'primary' || role === 'ended';

export const idsOf = (rows: readonly MirrorRow[]): string[] => rows.map(({ id }) => id);

/**
 * Undefined if the other end's region was removed, even if another region has joined under its
 * name.
 */
export const findPeer = (
  { peers }: RegionView,
  { peer, peer_id }: MirrorRow,
): PeerRegion | undefined => peers.find(({ name, id }) => name === peer && id === (peer_id ?? id));
