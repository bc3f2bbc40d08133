/** A test fixture: a portal over the volume service, and an initiator that sends single PDUs. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { join } from 'node:path';
import {
  type Clock,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  systemNet,
} from '#common';
import { until } from '#common/testing/until';
import { Iscsi, type IscsiTarget } from '../iscsi/iscsi.ts';
import {
  field,
  newHeader,
  opcode,
  opcodeOf,
  type Pdu,
  PduReader,
  paddingOf,
  reservedTag,
  taskTagOf,
  transferTagOf,
} from '../iscsi/pdu.ts';
import { packed } from '../iscsi/scsi/command.ts';
import { type Keys, parseKeys, renderKeys } from '../iscsi/text-keys.ts';
import { startVolumesFixture } from './volumes-fixture.ts';

/** The portal's timers run only when the test says so, and it polls often. */
export async function startIscsiFixture() {
  const fixture = await startVolumesFixture();
  const { volumes, nbd, store, folder } = fixture;
  const timers = new Map<() => void, number>();
  const clock: Clock = {
    ...systemClock,
    sleep: (_delayMs, signal) => systemClock.sleep(20, signal),
    after: (delayMs, run) => {
      timers.set(run, delayMs);
      return { cancel: () => void timers.delete(run) };
    },
  };
  let port = 0;
  const iscsi = new Iscsi({
    ...{
      clock,
      volumes,
      accept: nbd.accept,
      tables: store.tables,
      log: silentLogger,
      observers: noObservers,
    },
    net: {
      ...systemNet,
      listen: async (server, address) => {
        await systemNet.listen(server, address);
        ({ port } = server.address() as AddressInfo);
      },
    },
    random: seededRandom(1),
    folder: join(folder, 'iscsi'),
    portal: { host: '127.0.0.1', port: 0 },
    isMember: () => false,
  });
  const { id } = await volumes.create({ name: 'disk', project: 'p', sizeBytes: 2 ** 26 });
  const exportAs = async (attachment: string, mode: 'rw' | 'ro' = 'rw', multiattach = false) => {
    await volumes.attach({ volume: id, id: attachment, mode, multiattach });
    return { ...(await iscsi.ensure(id, attachment)), port };
  };
  return {
    ...fixture,
    id,
    exportAs,
    target: await exportAs('iscsi'),
    /** Runs the timers that were set with this delay. */
    expire: (delayMs: number) => {
      for (const [run, own] of [...timers]) if (own === delayMs && timers.delete(run)) run();
    },
    close: () => iscsi.close().finally(fixture.close),
  };
}

export function encode(header: Buffer, data: Buffer = Buffer.alloc(0)): Buffer {
  header.writeUIntBE(data.length, 5, 3);
  return Buffer.concat([header, data, Buffer.alloc(paddingOf(data.length))]);
}

export function loginRequest(flags: number, keys: Record<string, string>, isid = 1): Buffer {
  const header = newHeader(0x40 | opcode.login, 0, flags);
  header.writeUInt32BE(isid, 10);
  return encode(header, renderKeys(Object.entries(keys)));
}

export function chapKeys(challenge: Keys, { username, password }: IscsiTarget) {
  const identifier = Buffer.of(Number(challenge.get('CHAP_I')));
  const random = Buffer.from(challenge.get('CHAP_C')?.slice(2) ?? '', 'hex');
  const digest = hash('md5', Buffer.concat([identifier, Buffer.from(password), random]));
  return { CHAP_N: username, CHAP_R: `0x${digest}` };
}

/** A CDB of 16 bytes. */
export const blockCdb = (code: number, address: number, blocks: number): Buffer =>
  packed([1, code], [1, 0], [8, address], [4, blocks], [2, 0]);

export interface Outcome {
  readonly status: number;
  /** The sense key, code and qualifier, or 0. */
  readonly sense: number;
  readonly data: Buffer;
}

export class RawInitiator {
  readonly socket: Socket;
  /** The PDUs that no call has taken. */
  readonly inbox: Pdu[] = [];
  answersPings = true;
  private readonly pings: Pdu[] = [];
  private lastTag = 0;
  private cmdSn = 0;

  static async connect({ port }: { readonly port: number }): Promise<RawInitiator> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    await once(socket, 'connect');
    return new RawInitiator(socket);
  }

  /** Also clears the new session's unit attention. */
  static async logIn(target: IscsiTarget, isid = 1, keys = {}, names = {}): Promise<RawInitiator> {
    const initiator = await RawInitiator.connect(target);
    await initiator.exchange(loginRequest(0x81, { ...RawInitiator.names(target), ...names }, isid));
    const challenge = await initiator.exchange(loginRequest(0, { CHAP_A: '7,5' }, isid));
    await initiator.exchange(loginRequest(0x81, chapKeys(challenge.keys, target), isid));
    await initiator.exchange(loginRequest(0x87, keys, isid));
    await initiator.command(Buffer.alloc(6));
    return initiator;
  }

  static names = ({ iqn }: Pick<IscsiTarget, 'iqn'>) => ({
    InitiatorName: 'iqn.2004-10.org.example:host',
    TargetName: iqn,
    AuthMethod: 'CHAP,None',
  });

  private constructor(socket: Socket) {
    this.socket = socket;
    const reader = new PduReader();
    reader.dataBytesMax = 2 ** 24;
    socket.on('error', () => socket.destroy());
    socket.on('data', (bytes: Buffer) => {
      reader.input.push(bytes);
      for (let pdu = reader.next(); pdu !== undefined; pdu = reader.next())
        (taskTagOf(pdu) === reservedTag && opcodeOf(pdu) === opcode.nopIn
          ? this.pings
          : this.inbox
        ).push(pdu);
      if (this.answersPings) this.answerPings();
      socket.emit('pdu');
    });
    socket.on('close', () => socket.emit('pdu'));
  }

  answerPings(): void {
    for (const ping of this.pings.splice(0)) {
      const header = newHeader(0x40 | opcode.nopOut, reservedTag);
      header.writeUInt32BE(transferTagOf(ping), field.transferTag);
      this.socket.write(encode(header));
    }
  }

  /** The next PDU of a task. Fails if the connection ends first. */
  async next(tag: number): Promise<Pdu> {
    for (;;) {
      const at = this.inbox.findIndex((pdu) => taskTagOf(pdu) === tag);
      const [pdu] = at < 0 ? [] : this.inbox.splice(at, 1);
      if (pdu !== undefined) return pdu;
      if (this.socket.destroyed) throw new Error('The target closed the connection');
      await new Promise((resolve) => this.socket.once('pdu', resolve));
    }
  }

  async exchange(login: Buffer) {
    this.socket.write(login);
    const { header, data } = await this.next(0);
    return { status: header.readUInt16BE(36), flags: header.readUInt8(1), keys: parseKeys(data) };
  }

  /** Sends a request to LUN 1, and returns its tag. `word` follows the tag. */
  send(code: number, { flags = 0x80, word = 0, cdb = packed(), data = packed() } = {}): number {
    const header = newHeader(code, ++this.lastTag, flags);
    header[field.lun + 1] = 1;
    header.writeUInt32BE(word, field.transferTag);
    header.writeUInt32BE(this.cmdSn++, field.cmdSn);
    cdb.copy(header, field.cdb);
    this.socket.write(encode(header, data));
    return this.lastTag;
  }

  /** `transfer` is the data to send with it, or the number of bytes to read. */
  begin(cdb: Buffer, transfer: Buffer | number = 0): number {
    if (typeof transfer === 'number')
      return this.send(opcode.command, { flags: 0xc0, word: transfer, cdb });
    return this.send(opcode.command, { flags: 0xa0, word: transfer.length, cdb, data: transfer });
  }

  async outcome(tag: number): Promise<Outcome> {
    for (const pieces: Buffer[] = []; ;) {
      const pdu = await this.next(tag);
      const status = pdu.header.readUInt8(3);
      if (opcodeOf(pdu) === opcode.response) {
        const found = Buffer.concat([...pdu.data, Buffer.alloc(20)]);
        const sense = (found.readUInt8(4) << 16) | found.readUInt16BE(14);
        return { status, sense, data: Buffer.concat(pieces) };
      }
      pieces.push(...pdu.data);
      if ((pdu.header.readUInt8(1) & 1) !== 0)
        return { status, sense: 0, data: Buffer.concat(pieces) };
    }
  }

  command(cdb: Buffer, transfer: Buffer | number = 0): Promise<Outcome> {
    return this.outcome(this.begin(cdb, transfer));
  }

  /** Fills one block with `byte`. */
  write(address: number, byte: number): Promise<Outcome> {
    return this.command(blockCdb(0x8a, address, 1), Buffer.alloc(512, byte));
  }

  /** The first byte of a block. */
  async read(address: number): Promise<number | undefined> {
    return (await this.command(blockCdb(0x88, address, 1), 512)).data[0];
  }

  /** Resolves when the target has seen all earlier requests. */
  async ping(): Promise<void> {
    await this.next(this.send(opcode.nopOut, { word: reservedTag }));
  }

  async closed(): Promise<void> {
    await until(() => this.socket.destroyed);
  }
}
