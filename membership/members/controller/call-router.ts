/** Routes an operator's call: to this member, or to the controller's data or control plane. */
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { Failure, messageOf, type Random } from '#common';
import { backupCallTable } from '#replicator/backup/call-table';
import type { ControlHandler } from '#wire/operator/protocol';
import { controllerCalls } from '../../call-table.ts';
import type { DataFolder } from '../../folder/data-folder.ts';
import type { MemberCore } from '../member-core.ts';
import { type ControllerClient, controllerWaitMs } from './controller-client.ts';

type Call = [name: string, ...Parameters<ControlHandler>];

interface RouterCalls {
  call(...call: Call): Promise<unknown>;
  /**
   * The argument `file` names a file on the caller's machine, and `content` is that file's content.
   */
  callWithFile(content: AsyncIterable<Buffer>, ...call: Call): Promise<unknown>;
}

/** `Handlers` has the operator calls of all modules, each of them optional. */
export interface RouterParts<Handlers> {
  readonly folder: DataFolder;
  readonly core: MemberCore;
  readonly random: Random;
  readonly controller: ControllerClient;
  /** This machine's control plane. */
  readonly local: { call(...call: Call): Promise<unknown> };
  readonly dataCalls: Partial<Handlers>;
  dispatch(handlers: Partial<Handlers>, ...call: Call): Promise<unknown>;
}

const chunkBytes = 256 * 1024;

const needsController = (name: string) => controllerCalls.has(name) || name in backupCallTable;

export class CallRouter<Handlers> {
  /** These handlers run on the member where the command is typed. */
  readonly here: Partial<Handlers> = {};
  /** These handlers run in the controller's data plane. */
  readonly atController: Partial<Handlers> = {};
  private readonly parts: RouterParts<Handlers>;

  constructor(parts: RouterParts<Handlers>) {
    this.parts = parts;
    for (const [name, handler] of Object.entries(parts.dataCalls))
      Reflect.set(needsController(name) ? this.atController : this.here, name, handler);
    fs.rmSync(this.uploads, { recursive: true, force: true });
    parts.core.mesh.offer<RouterCalls>('operator', {
      call: (...call) => this.answer(...call),
      callWithFile: (...call) => this.answerWithFile(...call),
    });
  }

  add(where: 'here' | 'atController', handlers: Partial<Handlers>): void {
    Object.assign(this[where], handlers);
  }

  async call(...call: Call): Promise<unknown> {
    if (Object.hasOwn(this.here, call[0])) return this.parts.dispatch(this.here, ...call);
    return await this.callController(...call);
  }

  async callController(...call: Call): Promise<unknown> {
    const { core, controller } = this.parts;
    const [name, { file, folder }] = call;
    const readiness = Object.hasOwn(this.atController, name) ? 'leading' : 'listening';
    const leader = await controller.find(readiness, controllerWaitMs);
    if (leader === core.mesh.self.name) return this.answer(...call);
    if (typeof folder === 'string') call[1] = await this.withOwnFolder(call[1], folder);
    const remote = core.mesh.of<RouterCalls>(leader, 'operator');
    const result = await (typeof file === 'string'
      ? remote.callWithFile(contentOf(file), ...call)
      : remote.call(...call));
    return withOwnSocket(result, this.parts.folder.path('run', 'nbd.sock'));
  }

  /** The controller reaches a backup folder of this machine through callbacks. */
  private async withOwnFolder({ folder: _path, ...args }: Call[1], folder: string) {
    const { folderBackups } = await import('#block-gateway/backup-stores/folder-backups');
    const { core, random } = this.parts;
    const store = folderBackups(folder, random);
    return { ...args, memberFolder: { store, id: `${core.mesh.self.name} ${folder}` } };
  }

  /** The calls that the control API can make. */
  forControlPlane(): Partial<Handlers> {
    const names = Object.keys({ ...this.atController, ...this.here });
    const routed = (name: string) => (args: Call[1], report: Call[2]) =>
      this.call(name, args, report);
    return Object.fromEntries(names.map((name) => [name, routed(name)])) as Partial<Handlers>;
  }

  private get uploads(): string {
    return this.parts.folder.path('run', 'uploads');
  }

  /** Shared files that the call changed, such as tokens, are on a majority before it returns. */
  private async answer(...call: Call): Promise<unknown> {
    const { core, local, dispatch } = this.parts;
    const isOwn = Object.hasOwn(this.atController, call[0]);
    const result = await (isOwn ? dispatch(this.atController, ...call) : local.call(...call));
    await core.commit();
    return result;
  }

  private async answerWithFile(content: AsyncIterable<Buffer>, ...[name, args, report]: Call) {
    fs.mkdirSync(this.uploads, { recursive: true, mode: 0o700 });
    const scratch = fs.mkdtempSync(join(this.uploads, 'call-'));
    try {
      const file = join(scratch, basename(String(args.file)));
      await pipeline(content, fs.createWriteStream(file));
      return await this.answer(name, { ...args, file }, report);
    } finally {
      await fs.promises.rm(scratch, { recursive: true, force: true });
    }
  }
}

/** The controller describes volumes with its own NBD socket, which this machine cannot reach. */
function withOwnSocket(result: unknown, socket: string): unknown {
  if (Array.isArray(result)) return result.map((line) => withOwnSocket(line, socket));
  if (typeof result !== 'object' || result === null || !('nbd_unix' in result)) return result;
  const [volume] = String(result.nbd_unix).split('?');
  const own = `${volume}?socket=${encodeURI(socket)}`;
  const isSocket = 'nbd' in result && result.nbd === result.nbd_unix;
  return { ...result, nbd_unix: own, ...(isSocket && { nbd: own }) };
}

async function* contentOf(path: string): AsyncGenerator<Buffer> {
  try {
    yield* fs.createReadStream(path, { highWaterMark: chunkBytes });
  } catch (cause) {
    const message = `${path} cannot be read: ${messageOf(cause)}. Check its name and permissions`;
    throw new Failure('missing', 'file-unreadable', message, { cause });
  }
}
