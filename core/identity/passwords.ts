/**
 * Password hashes: scrypt in the PHC format, `$scrypt$ln=15,r=8,p=1$SALT$HASH`. Each hash includes
 * its parameters, so old hashes stay valid. Concurrency is bounded, as each hash takes 128·N·r
 * bytes.
 *
 * Hashing is scheduled fairly by tenant, then by account. A login has no token, so its tenant is
 * the client's address: attacks on one account or from one address do not delay other clients.
 */
import { scrypt, timingSafeEqual } from 'node:crypto';
import { currentTenant, Failure, FairGate, type GateOptions, type Random } from '#common';

export interface PasswordSettings {
  readonly passwordCostLog2: number;
  readonly passwordsInFlightMax: number;
  readonly passwordsWaitingMax: number;
}

interface Parameters {
  readonly costLog2: number;
  readonly blockSize: number;
  readonly parallel: number;
}

const saltBytes = 16;
const hashBytes = 32;
// Longer passwords are rejected, since truncation would make distinct passwords equal.
export const passwordBytesMax = 1024;

/** No password matches this hash. It stands for the administrator's hash until S3 listens. */
export const pendingHash = `$scrypt$ln=4,r=8,p=1$${'A'.repeat(22)}$${'A'.repeat(43)}`;

export class Passwords {
  private readonly bounds: GateOptions;
  private readonly tenants: FairGate;
  /** The queue of accounts for each active tenant. */
  private readonly accounts = new Map<string, FairGate>();
  private readonly random: Random;
  private readonly parameters: Parameters;
  /** A random hash that is checked for unknown users, so that they take equally long. */
  private readonly decoy: string;

  constructor(settings: PasswordSettings, random: Random) {
    this.random = random;
    this.parameters = { costLog2: settings.passwordCostLog2, blockSize: 8, parallel: 1 };
    this.decoy = render(this.parameters, random.bytes(saltBytes), random.bytes(hashBytes));
    this.bounds = {
      name: 'passwords',
      inFlightMax: settings.passwordsInFlightMax,
      waitingMax: settings.passwordsWaitingMax,
    };
    this.tenants = new FairGate(this.bounds);
  }

  async hash(password: string): Promise<string> {
    if (Buffer.byteLength(password) > passwordBytesMax) {
      throw new Failure(
        'invalid',
        'password-too-long',
        'The password is too long. Use at most 1024 bytes',
        {
          facts: { bytesMax: passwordBytesMax },
        },
      );
    }
    const salt = this.random.bytes(saltBytes);
    const hash = await this.fairlyQueued('', () => derive(password, salt, this.parameters));
    return render(this.parameters, salt, hash);
  }

  /** Takes equally long without a stored hash. `account` is the name or ID from the client. */
  async verify(password: string, stored: string | undefined, account = ''): Promise<boolean> {
    const { parameters, salt, hash } = parse(stored ?? this.decoy);
    const usable = Buffer.byteLength(password) <= passwordBytesMax;
    const derived = await this.fairlyQueued(account, () =>
      derive(usable ? password : '', salt, parameters),
    );
    return timingSafeEqual(derived, hash) && usable && stored !== undefined;
  }

  isDated(stored: string): boolean {
    return parse(stored).parameters.costLog2 !== this.parameters.costLog2;
  }

  private async fairlyQueued(account: string, work: () => Promise<Buffer>): Promise<Buffer> {
    const tenant = currentTenant();
    const gate = this.accounts.getOrInsertComputed(tenant, () => new FairGate(this.bounds));
    try {
      return await gate.within(account, () => this.tenants.within(tenant, work));
    } finally {
      if (gate.inUse === 0 && this.accounts.get(tenant) === gate) this.accounts.delete(tenant);
    }
  }
}

function derive(password: string, salt: Uint8Array, parameters: Parameters): Promise<Buffer> {
  const cost = 2 ** parameters.costLog2;
  const options = {
    N: cost,
    r: parameters.blockSize,
    p: parameters.parallel,
    maxmem: 2 * 128 * cost * parameters.blockSize,
  };
  return new Promise((resolve, reject) => {
    scrypt(password, salt, hashBytes, options, (error, key) => {
      if (error === null) resolve(key);
      else
        reject(
          new Failure(
            'bug',
            'scrypt-failed',
            'Password hashing failed. Check that the machine has free memory',
            { cause: error },
          ),
        );
    });
  });
}

function render(parameters: Parameters, salt: Buffer, hash: Buffer): string {
  const { costLog2, blockSize, parallel } = parameters;
  return `$scrypt$ln=${costLog2},r=${blockSize},p=${parallel}$${base64(salt)}$${base64(hash)}`;
}

const base64 = (bytes: Buffer) => bytes.toString('base64').replace(/=+$/, '');
const pattern =
  /^\$scrypt\$ln=(\d{1,2}),r=(\d{1,2}),p=(\d{1,2})\$([A-Za-z0-9+/]+)\$([A-Za-z0-9+/]+)$/;

function parse(stored: string) {
  const [, costLog2, blockSize, parallel, salt = '', hash = ''] = pattern.exec(stored) ?? [];
  const bytes = Buffer.from(hash, 'base64');
  if (bytes.length !== hashBytes)
    throw new Failure(
      'corrupt',
      'password-hash-damaged',
      'A stored password hash is damaged. Have an administrator set a new password',
    );
  const parameters = {
    costLog2: Number(costLog2),
    blockSize: Number(blockSize),
    parallel: Number(parallel),
  };
  return { parameters, salt: Buffer.from(salt, 'base64'), hash: bytes };
}
