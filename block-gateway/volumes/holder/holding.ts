/** Who may write a volume, and the rules by which that changes (./DESIGN.md). Pure. */
import Type, { type Static } from 'typebox';

export const holderSchema = Type.Object({
  /** Empty for a client that named the volume by its ID. */
  attachment: Type.String(),
  /** `taken` holds by a call, `export` by a first write, and `server` by its guest's connection. */
  kind: Type.Enum(['taken', 'export', 'server']),
  /** A name or an address, which never admits a client. */
  host: Type.String(),
  /** `host` is the address of a plain export's NBD client on another machine. */
  isRemote: Type.Optional(Type.Boolean()),
  /** The volume's generation when the hold began. */
  generation: Type.Integer(),
  sinceUs: Type.Integer(),
  /** The holder's attachment is multiattach. */
  isShared: Type.Boolean(),
  /**
   * The gateway at which the holder's client last began to write. Only that gateway records the
   * client's end.
   */
  gateway: Type.String(),
  /**
   * The holder's client ended the connection without DISC: a crash, or an idle client's broken
   * tunnel.
   */
  hasHungUp: Type.Boolean(),
});

export type Holder = Readonly<Static<typeof holderSchema>>;

export interface Holding {
  readonly generation: number;
  readonly holders: readonly Holder[];
  /**
   * The plain exports whose client may have cached data that the volume no longer has, and the
   * `hostFence` of such clients that share their export.
   */
  readonly fenced: readonly string[];
}

export type Entrant = Omit<Holder, 'generation' | 'hasHungUp'>;

export const unheld: Holding = { generation: 0, holders: [], fenced: [] };

const hostFencesMax = 64;

export const hostFence = (attachment: string, address: string): string =>
  `${attachment}@${address.replace(/^::ffff:/, '')}`;

/** The holders that cannot write beside the entrant. The volume service admits servers. */
export const rivalsOf = ({ holders }: Holding, entrant: Entrant): Holder[] =>
  holders.filter(
    (one) =>
      one.attachment !== entrant.attachment &&
      !one.isShared &&
      (!entrant.isShared || one.kind === 'taken') &&
      !(one.kind === 'server' && entrant.kind === 'server'),
  );

/** Gives the volume to the entrant. A take always begins a generation, which has its own secret. */
export function admitted(holding: Holding, entrant: Entrant, losers: readonly Holder[]): Holding {
  const { attachment, kind } = entrant;
  const own = holding.holders.find((one) => one.attachment === attachment);
  const continues = kind !== 'taken' && own?.kind === kind && !own.hasHungUp;
  const resumed = continues && losers.length === 0 ? own : undefined;
  const rest = displaced(without(holding, attachment), losers);
  const { generation, sinceUs } = resumed ?? { ...entrant, generation: holding.generation + 1 };
  return {
    generation: Math.max(holding.generation, generation),
    holders: [...rest.holders, { ...entrant, generation, sinceUs, hasHungUp: false }],
    fenced: own === undefined ? rest.fenced : withFormerHost(rest.fenced, own, entrant),
  };
}

/** The former host has sent no DISC, so its client may return with an outdated cache. */
function withFormerHost(fenced: readonly string[], own: Holder, entrant: Entrant) {
  const former = hostFence(own.attachment, own.host);
  if (!own.isRemote || !entrant.isRemote || former === hostFence(own.attachment, entrant.host))
    return fenced;
  const all = [...new Set([...fenced, former])];
  const dropped = all.filter((one) => one.includes('@')).slice(0, -hostFencesMax);
  return all.filter((one) => !dropped.includes(one));
}

/** A taker's secret ends with its hold. A plain export keeps its secret, so it is fenced. */
export function displaced(holding: Holding, losers: readonly Holder[]): Holding {
  const exports = losers.filter(({ kind }) => kind === 'export').map((one) => one.attachment);
  return {
    generation: holding.generation,
    holders: holding.holders.filter((one) => !losers.includes(one)),
    fenced: [...new Set([...holding.fenced, ...exports])],
  };
}

export const without = (holding: Holding, attachment: string): Holding => ({
  generation: holding.generation,
  holders: holding.holders.filter((one) => one.attachment !== attachment),
  fenced: holding.fenced.filter((one) => one !== attachment),
});

/** `generation` is the generation of a taker's secret, and undefined for any other secret. */
export const holds = ({ holders }: Holding, attachment: string, generation: number | undefined) =>
  holders.some(
    (one) =>
      one.attachment === attachment &&
      (one.kind === 'taken' ? one.generation : undefined) === generation,
  );
