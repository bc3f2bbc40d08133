/**
 * Replaces the master key (membership/keys/DESIGN.md).
 *
 * 1. The command gets a proposal, which is the new key with all former keys, and exports it.
 * 2. Every member proves that it can open the key.
 * 3. The key's file is added. This is the commit point.
 * 4. A job waits until every member has the key, and then reseals until a pass finds nothing. The
 *    job runs after each start, and so also reseals what a restore has brought back.
 */
import { Type } from 'typebox';
import { Failure, isFailure, randomHex, type StepOutcome } from '#common';
import type { MasterKeyState } from '#core/control/calls/call-results';
import { writePrivate } from '#membership/folder/data-folder';
import {
  ancestryOf,
  idOf,
  isKeyLine,
  type KeyLine,
  keyBytes,
  listKeyFiles,
  pathOf,
} from '#membership/keys/key-files';
import type { VaultKey } from '#membership/keys/vault';
import { ControlRecords } from '#quorum/control-records';
import type { Verifier } from '#replicator/verify/index';
import type { ServerContext } from '../../process/context.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { Storage } from '../storage.ts';
import { type KeyHolder, type KeyHolders, ownKeyHolder } from './key-holder.ts';
import { findStaleRows } from './sealed-rows.ts';

export type ReplacementParts = DataPlaneParts & Storage & { readonly verifier: Verifier };

const NewestKey = Type.Object({
  id: Type.String(),
  generation: Type.Integer(),
  /** Every member has had the key, so a member that is down now delays nothing. */
  isEverywhere: Type.Optional(Type.Boolean()),
});
const rowsPerStep = 100;

export class MasterKeyReplacement {
  readonly own: KeyHolder;
  /** Set by a member's role. */
  members: KeyHolders | undefined;
  private readonly parts: ReplacementParts;
  private readonly context: ServerContext;
  private readonly newest: ControlRecords<typeof NewestKey>;
  private pass: ReturnType<typeof findStaleRows> | undefined;
  private passId: string | undefined;
  private isPassClean = false;
  /** The key under which a pass of this process has found nothing to reseal. */
  private finishedId: string | undefined;

  constructor(parts: ReplacementParts, context: ServerContext) {
    this.parts = parts;
    this.context = context;
    this.own = ownKeyHolder(parts, context.random);
    this.newest = new ControlRecords(parts.cluster.tables, 'master-key', NewestKey);
  }

  /** Refuses now what `replace` would refuse, so that the command exports no useless key. */
  async propose(vault: VaultKey | null | undefined): Promise<KeyLine> {
    const line = `${randomHex(this.context.random, keyBytes)}-${this.parts.masterKeys.line()}`;
    await this.prepare(line, vault);
    return line;
  }

  /** `vault` is null for none. By default the new key is kept as the present key is. */
  async replace(line: KeyLine, vault: VaultKey | null | undefined): Promise<void> {
    const { masterKeys } = this.parts;
    if (!isKeyLine(line) || ancestryOf(line)[1] !== masterKeys.line()) {
      const message =
        "The file holds a key that is not a successor of this cloud's master key. Name a new file";
      throw new Failure('conflict', 'wrong-key', message);
    }
    const wrapped = await this.prepare(line, vault);
    const path = pathOf(line, wrapped === undefined ? 'clear' : 'wrapped');
    await this.holders().addFile(path, wrapped ?? `${line}\n`);
  }

  async state(): Promise<MasterKeyState> {
    const { masterKeys } = this.parts;
    const line = masterKeys.line();
    const [id, generation] = [idOf(line), ancestryOf(line).length];
    const pending = generation === 1 ? await this.findMissing() : await this.findPending();
    return { id, generation, vault: await this.presentVault(), pending };
  }

  /** For a row that was written under a former key after the last pass. */
  resume(): void {
    this.finishedId = undefined;
  }

  private get isFinished(): boolean {
    const { masterKeys } = this.parts;
    return masterKeys.chain().length === 1 || this.finishedId === idOf(masterKeys.line());
  }

  async step(): Promise<StepOutcome> {
    if (this.isFinished) return 'idle';
    const line = this.parts.masterKeys.line();
    const pass = this.pass;
    // A pass that fails starts again.
    this.pass = undefined;
    if (pass === undefined) {
      if ((await this.findLack()) !== undefined) return 'idle';
      [this.pass, this.isPassClean, this.passId] = [this.staleRows(), true, idOf(line)];
      return 'busy';
    }
    for (let rows = 0; rows < rowsPerStep; rows++) {
      const { done, value } = await pass.next();
      if (done === true) {
        if (this.isPassClean) this.finishedId = this.passId;
        return 'busy';
      }
      this.isPassClean = false;
      await value.reseal();
    }
    this.pass = pass;
    return 'busy';
  }

  /** The data folder, or its backup, may lack the key under which the disks are sealed. */
  async checkNewest(): Promise<void> {
    const missing = await this.findMissing();
    if (missing !== undefined)
      throw new Failure('missing', 'wrong-key', `The master key was replaced, and ${missing}`);
  }

  private async findMissing(): Promise<string | undefined> {
    const newest = await this.newest.find('newest');
    if (newest === undefined || this.parts.masterKeys.holds(newest.id)) return undefined;
    return `the disks need the key ${newest.id}, which the data folder lacks. Start with its export: \`pileus up --master-key FILE\``;
  }

  private holders(): KeyHolders {
    const { folder, membership, members } = this.parts;
    if (this.members !== undefined) return this.members;
    if (members === undefined) {
      const message =
        'The master key of a cluster that `pileus prepare` made cannot be replaced, because its nodes do not share files. Convert them to members first';
      throw new Failure('invalid', 'not-a-member', message);
    }
    if (membership.isMember)
      throw new Failure('busy', 'services-starting', 'This member is starting. Retry later');
    return {
      list: () => [{ name: 'this machine', holder: this.own }],
      addFile: async (path, text) => {
        writePrivate(folder.files, folder.path(path), text);
        await this.parts.machineRecord?.update();
      },
    };
  }

  /** Returns the key's file if Vault wraps it. */
  private async prepare(line: KeyLine, chosen: VaultKey | null | undefined) {
    const holders = this.holders().list();
    const { unlockKeys } = await import('#membership/keys/unlock-keys');
    await unlockKeys(this.parts.folder, this.parts.masterKeys, this.context.random);
    // The new export would lack a key that the disks need, and would take the place of that key's
    // export.
    await this.checkNewest();
    const vault = chosen === undefined ? await this.presentVault() : chosen;
    const wrapped = vault
      ? await (await import('#membership/keys/vault')).wrapKey(vault, line)
      : undefined;
    for (const { name, holder } of holders)
      await holder.prepare(idOf(line), wrapped).catch((cause: unknown) => {
        if (!isFailure(cause) || cause.kind === 'bug') throw cause;
        const message = `The master key was not replaced, because ${name} cannot take a new one: ${cause.message}`;
        throw new Failure('conflict', cause.code, message, { cause });
      });
    return wrapped;
  }

  private async presentVault(): Promise<VaultKey | undefined> {
    const { folder } = this.parts;
    const [file] = listKeyFiles(folder);
    if (file?.isWrapped !== true) return undefined;
    const { parseWrappedKey, readKeyFile } = await import('#membership/keys/vault');
    return parseWrappedKey(readKeyFile(folder, file)).vault;
  }

  private async findPending(): Promise<string | undefined> {
    const lack = await this.findLack();
    if (lack !== undefined) return lack;
    const { done } = await this.staleRows().next();
    return done === true ? undefined : 'stored keys are being sealed under the new key';
  }

  /** Also records the key in the storage, before any row is resealed. */
  private async findLack(): Promise<string | undefined> {
    const missing = await this.findMissing();
    if (missing !== undefined) return missing;
    const line = this.parts.masterKeys.presentLine();
    const [id, generation] = [idOf(line), ancestryOf(line).length];
    await this.newest.update('newest', (present) => {
      const lead = generation - (present?.generation ?? 0);
      return lead > 0 || (lead === 0 && id < (present?.id ?? '')) ? { id, generation } : undefined;
    });
    const newest = await this.newest.find('newest');
    if (newest?.id === id && newest.isEverywhere === true) return undefined;
    if (this.members === undefined && this.parts.membership.isMember) return 'this member starts';
    for (const { name, holder } of this.holders().list()) {
      const lack = await holder.findLack(id).catch((error: unknown) => {
        if (!isFailure(error, 'unreachable')) throw error;
        return 'does not answer';
      });
      if (lack !== undefined) return `${name} ${lack}`;
    }
    await this.newest.update('newest', (present) =>
      present?.id === id ? { ...present, isEverywhere: true } : undefined,
    );
    return undefined;
  }

  private staleRows(): ReturnType<typeof findStaleRows> {
    const { cluster, masterKeys, verifier } = this.parts;
    return findStaleRows({
      tables: cluster.tables,
      masterKeys,
      random: this.context.random,
      partitionKeys: (isWanted) => verifier.partitionKeys(isWanted),
    });
  }
}
