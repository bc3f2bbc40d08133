/** One SSH connection: its login, and then its SFTP sessions. It offers no other service of SSH. */
import { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import ssh2, { type Algorithms, type AuthContext, type Connection, type Session } from 'ssh2';
import { type Logger, messageOf, randomHex, type Shares, type Timer } from '#common';
import type { Trace } from '../exchange.ts';
import { keyDigest } from '../request-log/filter.ts';
import type { KeySources, ResolvedKey } from '../s3/sigv4/find-key.ts';
import { SubRequestBody } from '../sub-request-body.ts';
import { recheckMs } from './grant.ts';
import { checkLogin, findCaller } from './log-in.ts';
import { Refusal } from './refusal.ts';
import { type RequestParts, S3Requests } from './s3-requests.ts';
import { serveChannel } from './serve-channel.ts';

export interface ConnectionParts extends RequestParts {
  readonly keys: KeySources;
  /** A private key in PEM or OpenSSH's format. */
  readonly hostKey: () => string;
  readonly log: Logger;
  /** By project: the connections with their further sessions, and the bytes of early writes. */
  readonly connections: Shares;
  readonly early: Shares;
  /** Gets work that the listener waits for when it closes. */
  readonly track: (work: Promise<void>) => void;
}

/** Without its native addon, ssh2 is slow at ChaCha20. Larger DH groups would block the thread. */
const algorithms = {
  kex: [
    ...['mlkem768x25519-sha256', 'curve25519-sha256', 'curve25519-sha256@libssh.org'],
    ...['ecdh-sha2-nistp256', 'diffie-hellman-group14-sha256'],
  ],
  cipher: ['aes128-gcm@openssh.com', 'aes256-gcm@openssh.com', 'aes128-ctr', 'aes256-ctr'],
  hmac: ['hmac-sha2-256-etm@openssh.com', 'hmac-sha2-256', 'hmac-sha2-512'],
  compress: ['none'],
} as Algorithms;

export const loginMsMax = 60_000;
const loginBytesMax = 128 * 1024;
/** An SSH agent offers each of its keys. */
const attemptsMax = 20;
const sessionsMax = 4;
/** Far more than the sessions leave unsent: the client asks for answers and reads none. */
const unsentBytesMax = 8 * 1024 ** 2;
const onlySftp = 'This server offers only SFTP. Use sftp, or scp -s.\n';

export class SshConnection {
  readonly socket: Socket;
  readonly address: string;
  login: ResolvedKey | undefined;
  private readonly parts: ConnectionParts;
  private readonly closed = new AbortController();
  private timer: Timer;
  private attempts = 0;
  private sessions = 0;
  private refusedName: string | undefined;

  constructor(socket: Socket, parts: ConnectionParts) {
    this.socket = socket;
    this.address = socket.remoteAddress ?? '';
    this.parts = parts;
    const hostKeys = [parts.hostKey()];
    const server = new ssh2.Server({ hostKeys, algorithms, ident: 'Pileus' }, (client, info) =>
      this.serve(client, info.header.identRaw.includes('OpenSSH')),
    );
    this.timer = parts.clock.after(loginMsMax, () => socket.destroy());
    socket.once('close', () => this.end());
    socket.on('data', () => {
      const isFlood = this.login === undefined && socket.bytesRead > loginBytesMax;
      if (isFlood || socket.writableLength > unsentBytesMax) socket.destroy();
    });
    server.injectSocket(socket);
  }

  private serve(client: Connection, printsErrors: boolean): void {
    client.on('error', (error) => {
      this.parts.log.debug({ reason: messageOf(error) }, 'SSH connection failed');
      this.socket.destroy();
    });
    client.on('authentication', (attempt) => this.watch(this.authenticate(attempt)));
    client.on('session', (accept, reject) => {
      if (this.login === undefined || this.sessions >= sessionsMax) return reject();
      if (this.sessions > 0 && !this.parts.connections.tryTake(this.login.caller.account))
        return reject();
      this.openSession(accept(), this.login, printsErrors);
    });
  }

  private async authenticate(attempt: AuthContext): Promise<void> {
    if (++this.attempts > attemptsMax) return void this.socket.destroy();
    const key = await checkLogin(attempt, this.parts.keys);
    if (this.closed.signal.aborted || this.login !== undefined) return;
    if (key === undefined) {
      if (attempt.method !== 'none') this.refusedName = attempt.username;
      return attempt.reject(['publickey', 'password']);
    }
    if (attempt.method === 'publickey' && attempt.signature === undefined) return attempt.accept();
    this.refusedName = undefined;
    const hasRoom = this.parts.connections.tryTake(key.caller.account);
    this.noteLogin(hasRoom ? 200 : 503, { caller: key.caller });
    if (!hasRoom) return void this.socket.destroy();
    this.login = key;
    this.recheckLater(key);
    attempt.accept();
  }

  /** Transfers that are under way make no new request, at which the key would be checked. */
  private recheckLater(login: ResolvedKey): void {
    const { clock, keys, log } = this.parts;
    this.timer.cancel();
    if (this.socket.destroyed) return;
    this.timer = clock.after(recheckMs, async () => {
      await findCaller(login, keys).catch((error: unknown) => {
        if (error instanceof Refusal) this.socket.destroy();
        else log.debug({ reason: messageOf(error) }, 'cannot check the key of an SFTP session');
      });
      this.recheckLater(login);
    });
  }

  private openSession(session: Session, login: ResolvedKey, printsErrors: boolean): void {
    const { parts, socket } = this;
    const ended = new AbortController();
    const { account } = login.caller;
    const closed = AbortSignal.any([ended.signal, this.closed.signal]);
    this.sessions += 1;
    session.once('close', () => ended.abort());
    closed.addEventListener('abort', () => {
      if (--this.sessions > 0) parts.connections.release(account);
    });
    const refuse = (accept: () => ssh2.ServerChannel | undefined) => {
      const channel = accept();
      channel?.stderr.write(onlySftp);
      channel?.exit(1);
      channel?.end();
    };
    session.on('exec', refuse).on('shell', refuse);
    session.on('subsystem', (accept, reject, { name }) => {
      // ssh2 gives no channel for a second request of a session.
      const channel = name === 'sftp' ? accept() : reject?.();
      if (!channel) return;
      const peer = { account, address: this.address };
      const s3 = new S3Requests(parts, () => findCaller(login, parts.keys), peer);
      this.watch(serveChannel({ ...parts, s3, account, channel, socket, closed, printsErrors }));
    });
  }

  private watch(work: Promise<void>): void {
    const watched = work.catch((err: unknown) => {
      this.parts.log.warn({ err }, 'closed an SSH connection after a failure');
      this.socket.destroy();
    });
    this.parts.track(watched);
  }

  private end(): void {
    this.timer.cancel();
    this.closed.abort();
    if (this.login !== undefined) this.parts.connections.release(this.login.caller.account);
    // The name may be a secret that was typed at the wrong prompt.
    if (this.refusedName !== undefined)
      this.noteLogin(403, {
        claimedKey: keyDigest(this.refusedName),
        cause: 'the login was refused',
      });
  }

  private noteLogin(status: number, trace: Trace): void {
    const { clock, random, ended } = this.parts;
    const exchange = {
      ...{ method: 'POST', url: '/', headers: {}, rawHeaders: [], secure: true },
      body: new SubRequestBody(Buffer.alloc(0), 0),
      transactionId: `tx${randomHex(random, 12)}`,
      startedMs: clock.monotonicMs(),
      peer: { remoteAddress: this.address },
    };
    ended({
      ...{ exchange, trace: { ...trace, operation: 'Login' }, reply: { status, headers: {} } },
      ...{ responseMs: 0, isAborted: false, isHealthCheck: false },
      body: { takenBytes: 0, sentBytes: 0, clientMs: 0 },
    });
  }
}
