/**
 * How the machines of `cloud.peers` form a cluster without an operator (../DESIGN.md). A machine
 * with an empty data folder asks all others for a signed statement, until it can act:
 *
 * 1. If any peer has a cloud, the machine joins that cloud.
 * 2. If the machine is the first peer, and every other peer states that it is empty, it founds the
 *    cloud.
 *
 * Invariant: silence never counts as empty, so a first peer that lost its disk founds no second
 * cloud.
 */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, Failure, isFailure, messageOf, type Random, randomHex } from '#common';
import { nameFromHost } from './join-request.ts';
import { isSameSignature, readPeerSecret, sign } from './peer-secret.ts';

export interface PeerSettings {
  readonly peers: readonly string[];
  readonly peerSecretFile: string;
}

export interface Peers {
  readonly all: readonly string[];
  readonly self: string;
  secret(): string;
}

const Statement = Type.Object({
  /** `joining`: a join request is under way. */
  state: Type.Enum(['empty', 'joining', 'formed']),
  /** SHA-256 of the CA certificate, in the state `formed`. */
  authority: Type.Union([Type.String({ pattern: '^[0-9a-f]{64}$' }), Type.Null()]),
  signature: Type.String(),
});
export type PeerStatement = Static<typeof Statement>;
export type PeerState = Omit<PeerStatement, 'signature'>;

/** `host` is the value of `--host`. Undefined if the settings name no peers. */
export function findPeers(
  { peers, peerSecretFile }: PeerSettings,
  { host, hostName }: { readonly host: string; readonly hostName: string },
): Peers | undefined {
  const all = [...new Set(peers)];
  if (all.length === 0) return undefined;
  const refusal = (why: string) => new Failure('invalid', 'bad-settings', why);
  if (peerSecretFile === '')
    throw refusal('cloud.peers needs cloud.peerSecretFile, with the same secret on every peer');
  const own = all.includes(host)
    ? [host]
    : all.filter((one) => nameFromHost(one) === nameFromHost(hostName));
  const [self] = own;
  if (self === undefined || own.length > 1)
    throw refusal(
      `Exactly one entry of cloud.peers must be this machine. Give that entry as --host, or begin it with the host name ${nameFromHost(hostName)}. The Helm chart has one member or three, so undo a kubectl scale`,
    );
  return { all, self, secret: () => readPeerSecret(peerSecretFile) };
}

/** The signature covers the host, because a stale DNS record can lead to another peer. */
const signatureOf = (
  secret: string,
  nonce: string,
  host: string,
  { state, authority }: PeerState,
) => sign(secret, ['pileus-peer 1', nonce, host, state, authority]);

export function statementOf(peers: Peers, nonce: string, own: PeerState): PeerStatement {
  return { ...own, signature: signatureOf(peers.secret(), nonce, peers.self, own) };
}

export interface MeetingParts {
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Random;
  /** Returns the unchecked statement of a peer. */
  ask(host: string, nonce: string): Promise<unknown>;
  join(host: string, authority: string): Promise<void>;
  /** Whether the folder has the traces of an earlier attempt to join. */
  hasApplied(): boolean;
  report(what: string): void;
}

type Answer = { readonly host: string } & (PeerState | { state: 'unknown'; problem: string });

const roundMs = 1_000;

/** The start of a machine that has no cloud yet. */
export class PeerMeeting {
  state: PeerState = { state: 'empty', authority: null };
  /** What the machine is waiting for. */
  step = 'asking the peers';
  private readonly parts: MeetingParts;
  /** The latest lines, so that a long wait does not fill the log. */
  private readonly reported = new Set<string>();

  constructor(parts: MeetingParts) {
    this.parts = parts;
  }

  async run(): Promise<'founds' | 'joined'> {
    const { peers, clock } = this.parts;
    const others = peers.all.filter((host) => host !== peers.self);
    for (;;) {
      const answers = await Promise.all(others.map((host) => this.ask(host)));
      const formed = answers.flatMap((one) =>
        one.state === 'formed' && one.authority !== null
          ? { ...one, authority: one.authority }
          : [],
      );
      for (const { host, authority } of formed)
        if (await this.join(host, authority)) return 'joined';
      if (formed.length === 0) {
        const obstacle = this.whyNotFound(answers);
        if (obstacle === undefined) return 'founds';
        this.report(obstacle);
      }
      await clock.sleep(roundMs);
    }
  }

  private whyNotFound(answers: readonly Answer[]): string | undefined {
    const { peers, hasApplied } = this.parts;
    const awaited = answers.flatMap((one) => {
      if (one.state === 'empty') return [];
      return `${one.host} (${one.state === 'unknown' ? one.problem : 'it is joining'})`;
    });
    if (awaited.length > 0) return `waiting for the peers ${awaited.join(', ')}`;
    if (peers.self !== peers.all[0]) return `waiting for ${peers.all[0]} to found the cluster`;
    if (!hasApplied()) return undefined;
    return 'waiting for a cluster that no peer has any more. If `pileus status` is healthy on any machine, correct cloud.peers. Otherwise keep all disks, which may hold the only copy of its data, and restore it (docs/operator/backup.md). Only if it never held data, empty the data folder of this machine to found a new one';
  }

  private async ask(host: string): Promise<Answer> {
    const { peers, random, ask } = this.parts;
    const nonce = randomHex(random, 16);
    const secret = peers.secret();
    try {
      const answer = await ask(host, nonce);
      const isSigned =
        Value.Check(Statement, answer) &&
        isSameSignature(answer.signature, signatureOf(secret, nonce, host, answer));
      if (isSigned) return { host, state: answer.state, authority: answer.authority };
      const problem = 'it has another peer secret, or another machine has its address';
      return { host, state: 'unknown', problem };
    } catch (error) {
      return { host, state: 'unknown', problem: messageOf(error) };
    }
  }

  private async join(host: string, authority: string): Promise<boolean> {
    this.state = { state: 'joining', authority: null };
    try {
      await this.parts.join(host, authority);
      return true;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      this.state = { state: 'empty', authority: null };
      this.report(`cannot join through ${host} yet: ${error.message}`);
      return false;
    }
  }

  private report(what: string): void {
    this.step = what;
    if (this.reported.has(what)) return;
    if (this.reported.size > this.parts.peers.all.length) this.reported.clear();
    this.reported.add(what);
    this.parts.report(what);
  }
}
