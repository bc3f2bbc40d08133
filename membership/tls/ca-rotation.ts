/**
 * Replaces the cluster CA while the cluster serves (DESIGN.md). The controller starts a phase only
 * when every machine has loaded the previous phase:
 *
 *  1. `trust`: both CAs are trusted, and the old CA signs.
 *  2. `issue`: every machine gets a new key and a certificate of the new CA.
 *  3. `drop`: only the new CA is trusted, and the connections from before are closed.
 *
 * Then the managed database gets a new CA, and last the keys of tokens and S3 sessions are
 * replaced. In this order, no old certificate can fetch a new key.
 *
 * The state is one shared file and every step is idempotent, so any controller can continue.
 */
import { Failure, messageOf, pollUntil, randomHex } from '#common';
import { createCa } from '#wire';
import type { CaReport } from '../call-types.ts';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import { sessionKeyFile } from '../folder/replaceable-secret.ts';
import type { ClusterTrust } from './certificate-updates.ts';
import {
  ensureCa,
  fingerprintOf,
  readRevoked,
  type SigningContext,
  trustedCas,
  writePair,
} from './certificates.ts';
import { findRotation, type Rotation, saveRotation, stepOf } from './rotation-file.ts';

export interface RotatedMachine {
  readonly name: string;
  /** Resolves when all of the machine's threads have loaded that step. */
  follow(step: number, trust: ClusterTrust): Promise<void>;
}

export interface RotationParts {
  readonly folder: DataFolder;
  readonly context: SigningContext;
  isController(): boolean;
  /** Includes this machine. */
  machines(): Promise<readonly RotatedMachine[]>;
  /** Stores the changed files on a majority of the members. */
  shareFiles(): Promise<void>;
  /** Replaces the managed database's CA. False while that is in progress. */
  replaceRoleCas(rotation: number): Promise<boolean>;
  /** Also replaces the region's link key. May be called again for the same rotation. */
  replaceTokenKeys(generation: number): Promise<void>;
}

export interface RotationRequest {
  readonly holdBefore?: Rotation['holdBefore'];
  readonly without?: readonly string[] | undefined;
}

/** A machine that drops the old CA closes the connection of the call, and must be asked again. */
const dropMsMax = 20_000;
/** Clients reconnect to one machine before the next one closes its connections. */
const reconnectMs = 3_000;

export async function clusterTrust(
  folder: DataFolder,
  context: SigningContext,
): Promise<ClusterTrust> {
  const signer = await ensureCa(folder, context);
  return {
    authorities: [signer, ...(findRotation(folder)?.authorities.slice(1) ?? [])],
    authority: trustedCas(folder) ?? signer.certificate,
    revoked: readRevoked(folder.path('secrets'), folder.files),
  };
}

export class CaRotation {
  private readonly parts: RotationParts;
  /** The last step that each machine has confirmed to this process. */
  private readonly confirmed = new Map<string, number>();
  private waitingFor: CaReport['waitingFor'] = [];
  /** The last step that all machines have loaded. */
  private settledAt = 0;
  /** The last rotation whose token keys this process has replaced. */
  private rekeyedAt = 0;
  private tokenKeysError: string | undefined;

  constructor(parts: RotationParts) {
    this.parts = parts;
  }

  get isRunning(): boolean {
    return (findRotation(this.parts.folder)?.phase ?? 'done') !== 'done';
  }

  /** Starts a rotation, or gives the running rotation new options. */
  async start({ holdBefore, without = [] }: RotationRequest): Promise<void> {
    const { folder, context } = this.parts;
    const machines = await this.parts.machines();
    const unknown = without.find((name) => !machines.some((one) => one.name === name));
    if (unknown !== undefined) {
      const message = `There is no machine ${unknown}. List them with \`pileus node list\` and \`pileus host list\``;
      throw new Failure('missing', 'no-such-node', message);
    }
    const generation = (findRotation(folder)?.generation ?? 0) + 1;
    const old = await ensureCa(folder, context);
    const { clock, random, clusterId } = context;
    const next = await createCa({ clock, random, cluster: `${clusterId} ${generation + 1}` });
    // Read again, because a phase may have ended meanwhile.
    const now = findRotation(folder);
    if (now === undefined || (now.phase === 'done' && now.generation < generation)) {
      const authorities = [old, next];
      return this.save({ generation, phase: 'trust', authorities, holdBefore, without });
    }
    // A hold is released only after the operator has seen it.
    const pending = this.isWaitingAtHold(now) ? undefined : now.holdBefore;
    const left = [...new Set([...now.without, ...without])];
    await this.save({ ...now, holdBefore: holdBefore ?? pending, without: left });
  }

  /** Brings all machines to the current phase, and then starts the next. */
  async advance(signal?: AbortSignal): Promise<void> {
    const { folder, context } = this.parts;
    const rotation = findRotation(folder);
    if (rotation === undefined || rotation.phase === 'done' || !this.parts.isController()) return;
    // The previous attempt to share this phase may have failed.
    await this.parts.shareFiles();
    const trust = await clusterTrust(folder, context);
    const waitingFor = [];
    for (const machine of await this.parts.machines()) {
      if (this.confirmed.get(machine.name) === stepOf(rotation)) continue;
      signal?.throwIfAborted();
      const reason = await this.bring(machine, rotation, trust, signal);
      if (reason !== undefined) waitingFor.push({ name: machine.name, reason });
    }
    const now = findRotation(folder);
    if (now === undefined || stepOf(now) !== stepOf(rotation)) return;
    this.waitingFor = waitingFor.filter(({ name }) => !now.without.includes(name));
    if (this.waitingFor.length > 0) return;
    this.settledAt = stepOf(now);
    if (isHeld(now) || !this.parts.isController()) return;
    const [signer, ...others] = trust.authorities;
    if (now.phase === 'trust')
      return this.save({ ...now, phase: 'issue', authorities: [...others, signer] });
    if (now.phase === 'issue') return this.save({ ...now, phase: 'drop', authorities: [signer] });
    if (!(await this.replaceSessionKeys(now.generation))) return;
    writePair(folder, 'authority', signer);
    await this.parts.shareFiles();
    const without = waitingFor.map(({ name }) => name);
    await this.save({ generation: now.generation, phase: 'done', authorities: [], without });
  }

  async report(): Promise<CaReport> {
    const { folder, context } = this.parts;
    const rotation = findRotation(folder);
    const { certificate } = await ensureCa(folder, context);
    const isRunning = rotation !== undefined && rotation.phase !== 'done';
    const { tokenKeysError } = this;
    return {
      fingerprint: fingerprintOf(certificate),
      rotations: rotation?.generation ?? 0,
      phase: isRunning ? rotation.phase : null,
      held: isRunning && this.isWaitingAtHold(rotation),
      waitingFor: isRunning ? this.waitingFor : [],
      ...(isRunning && tokenKeysError !== undefined && { tokenKeysError }),
      without: rotation?.without ?? [],
    };
  }

  /**
   * False if the replacement must be tried again. A retry of a later step ends no session a second
   * time.
   */
  private async replaceSessionKeys(generation: number): Promise<boolean> {
    const { folder, context } = this.parts;
    if (this.rekeyedAt !== generation) {
      try {
        const isReady = await this.parts.replaceRoleCas(generation);
        if (isReady) await this.parts.replaceTokenKeys(generation);
        this.tokenKeysError = undefined;
        if (!isReady || !this.parts.isController()) return false;
      } catch (error) {
        this.tokenKeysError = messageOf(error);
        return false;
      }
      writePrivate(
        folder.files,
        folder.path('secrets', sessionKeyFile),
        `${randomHex(context.random, 32)}\n`,
      );
      this.rekeyedAt = generation;
    }
    return true;
  }

  private isWaitingAtHold(rotation: Rotation): boolean {
    return isHeld(rotation) && this.settledAt === stepOf(rotation);
  }

  /** Returns why the machine has not loaded the phase. */
  private async bring(
    machine: RotatedMachine,
    rotation: Rotation,
    trust: ClusterTrust,
    signal: AbortSignal | undefined,
  ): Promise<string | undefined> {
    const { clock } = this.parts.context;
    const isDrop = rotation.phase === 'drop';
    let reason: string | undefined;
    await pollUntil({ clock, everyMs: 250, limitMs: isDrop ? dropMsMax : 1_000 }, async () => {
      reason = await machine.follow(stepOf(rotation), trust).then(() => undefined, messageOf);
      return reason === undefined || signal?.aborted;
    });
    if (reason !== undefined) return reason;
    this.confirmed.set(machine.name, stepOf(rotation));
    if (isDrop) await clock.sleep(reconnectMs, signal);
    return undefined;
  }

  private async save(rotation: Rotation): Promise<void> {
    saveRotation(this.parts.folder, rotation);
    this.waitingFor = [];
    this.tokenKeysError = undefined;
    await this.parts.shareFiles();
  }
}

const isHeld = ({ phase, holdBefore }: Rotation): boolean =>
  (phase === 'trust' && holdBefore === 'issue') || (phase === 'issue' && holdBefore === 'drop');
