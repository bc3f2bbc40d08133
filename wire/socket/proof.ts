/**
 * The socket handshake: a protocol version, and mutual proof of a shared secret, so that a process
 * that finds the Unix socket can neither use nor impersonate it. Over TLS, certificates
 * authenticate both ends and the secret is a public constant.
 *
 * 1. Server: magic and version (8 bytes), nonce (32).
 * 2. Client: magic and version, nonce, and the HMAC-SHA-256 of "client", the server's nonce and its
 *    own.
 * 3. Server: the HMAC-SHA-256 of "server", the client's nonce and its own.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { Failure } from '#common';

export const magic = Buffer.from('PILWIRE\x01', 'latin1');
export const nonceBytes = 32;
const proofBytes = 32;
const helloBytes = magic.length + nonceBytes;

export interface ProofParts {
  readonly side: 'client' | 'server';
  readonly secret: Buffer;
  readonly nonce: Buffer;
  readonly send: (bytes: Buffer) => void;
}

export class Proof {
  private readonly parts: ProofParts;
  private collected = Buffer.alloc(0);
  private peerNonce: Buffer | undefined;

  constructor(parts: ProofParts) {
    this.parts = parts;
  }

  start(): void {
    if (this.parts.side === 'server') this.parts.send(Buffer.concat([magic, this.parts.nonce]));
  }

  /** Returns the bytes after the handshake, or undefined until then. Throws on a wrong proof. */
  push(bytes: Buffer): Buffer | undefined {
    this.collected = Buffer.concat([this.collected, bytes]);
    if (this.parts.side === 'client' && this.peerNonce === undefined) this.answerServer();
    const neededBytes = this.expectedBytes();
    if (this.collected.length < neededBytes) return undefined;
    if (this.parts.side === 'server') this.readHello();
    this.check(this.collected.subarray(neededBytes - proofBytes, neededBytes));
    if (this.parts.side === 'server') this.parts.send(this.prove('server'));
    return this.collected.subarray(neededBytes);
  }

  private expectedBytes(): number {
    const { side } = this.parts;
    if (side === 'server') return helloBytes + proofBytes;
    return this.peerNonce === undefined ? Number.POSITIVE_INFINITY : proofBytes;
  }

  private answerServer(): void {
    if (this.collected.length < helloBytes) return;
    this.readHello();
    this.collected = this.collected.subarray(helloBytes);
    this.parts.send(Buffer.concat([magic, this.parts.nonce, this.prove('client')]));
  }

  private readHello(): void {
    const { collected } = this;
    if (!collected.subarray(0, magic.length - 1).equals(magic.subarray(0, -1))) {
      const message =
        'The peer does not speak the storage protocol. Check its address, and that both machines have the same settings';
      throw new Failure('invalid', 'bad-message', message);
    }
    const version = collected[magic.length - 1];
    if (version !== magic.at(-1)) {
      const message = 'The peer uses another protocol version. Upgrade the older node';
      throw new Failure('invalid', 'other-version', message, {
        facts: { version, ours: magic.at(-1) },
      });
    }
    this.peerNonce = Buffer.from(collected.subarray(magic.length, helloBytes));
  }

  private check(proof: Buffer): void {
    const expected = this.prove(this.parts.side === 'server' ? 'client' : 'server');
    if (timingSafeEqual(expected, proof)) return;
    const message =
      'The peer does not know the cluster secret. Check that it belongs to this cluster';
    throw new Failure('denied', 'bad-proof', message);
  }

  /** The HMAC that shows that `prover` has the secret and has seen the other side's nonce. */
  private prove(prover: 'client' | 'server'): Buffer {
    const { side, nonce, secret } = this.parts;
    const peer = this.peerNonce ?? Buffer.alloc(0);
    const [other, own] = prover === side ? [peer, nonce] : [nonce, peer];
    return createHmac('sha256', secret).update(prover).update(other).update(own).digest();
  }
}
