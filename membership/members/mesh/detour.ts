/**
 * The way to a member whose direct link is broken, through a third member.
 *
 *  1. The caller opens the stream `detour` to the intermediary, and names the target.
 *  2. The intermediary opens `detoured` to the target, names the caller, and joins the two streams.
 *  3. The rest is an ordinary connection: the caller names a protocol, and the target accepts it.
 *
 * The target takes the intermediary's word for the caller. Every member has the key of the cluster
 * CA, so that adds no trust.
 */
import type { Duplex } from 'node:stream';
import { joinStreams, type Logger, messageOf } from '#common';
import { readLine } from '#wire/rpc/read-line';
import type { Member } from '../member.ts';
import { Peer, type PeerParts, type PeerRoot } from './peer.ts';
import { memberUnreachable } from './transport.ts';

export interface DirectStreams {
  accept(protocol: string, take: (socket: Duplex, from: Member) => void): void;
  connectDirectly(member: string, protocol: string): Promise<Duplex>;
  serve(socket: Duplex, id: string): void;
}

export interface DetourParts extends Omit<PeerParts, 'dial'> {
  readonly mesh: DirectStreams;
  readonly callsProtocol: string;
  findIntermediary(): string | undefined;
}

export function acceptDetours(mesh: DirectStreams, log: Logger): void {
  mesh.accept('detour', (socket, from) =>
    readLine(socket, (target) => {
      mesh.connectDirectly(target, 'detoured').then(
        (onward) => {
          onward.write(`${from.id}\n`);
          joinStreams(socket, onward);
        },
        (error: unknown) => {
          log.debug({ member: target }, messageOf(error));
          socket.destroy();
        },
      );
    }),
  );
  mesh.accept('detoured', (socket) => readLine(socket, (id) => mesh.serve(socket, id)));
}

export class Detour {
  readonly peer: Peer;
  /** When the direct link was last seen to fail. */
  neededMs = 0;
  /** Open calls and streams, which keep the detour after the direct link has returned. */
  uses = 0;
  private readonly parts: DetourParts;
  private readonly firstAttempt = Promise.withResolvers<void>();

  constructor(parts: DetourParts) {
    this.parts = parts;
    this.peer = new Peer({
      ...parts,
      log: parts.log.child({ way: 'detour' }),
      dial: () => this.dial(parts.callsProtocol),
    });
    void this.peer.connect().then(this.firstAttempt.resolve);
  }

  /** Resolves when the first attempt to connect has ended, in either way. */
  get tried(): Promise<void> {
    return this.firstAttempt.promise;
  }

  async call(...call: Parameters<PeerRoot['call']>): Promise<unknown> {
    this.uses++;
    try {
      return await this.peer.connected().call(...call);
    } finally {
      this.uses--;
    }
  }

  async openStream(protocol: string): Promise<Duplex> {
    const socket = await this.dial(protocol);
    this.uses++;
    socket.once('close', () => this.uses--);
    return socket;
  }

  close(): void {
    this.peer.close();
    this.firstAttempt.resolve();
  }

  private async dial(protocol: string): Promise<Duplex> {
    const { mesh, member, clock, timeoutMs, findIntermediary } = this.parts;
    const intermediary = findIntermediary();
    if (intermediary === undefined) throw memberUnreachable(member.name, 'no member reaches it');
    const socket = await mesh.connectDirectly(intermediary, 'detour');
    return new Promise((resolve, reject) => {
      const limit = clock.after(timeoutMs, () => socket.destroy());
      const refuse = () => socket.destroy();
      socket.once('end', refuse).once('close', () => {
        limit.cancel();
        reject(memberUnreachable(member.name, `${intermediary} cannot connect to it either`));
      });
      this.peer.track(socket);
      socket.write(`${member.name}\n${protocol}\n`);
      readLine(socket, () => {
        limit.cancel();
        resolve(socket.off('end', refuse));
      });
    });
  }
}
