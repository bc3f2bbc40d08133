/**
 * Gives remote compute hosts access to OVN's southbound database. Each connects as its own chassis
 * with the RBAC role `ovn-controller`, so a compromised host cannot change another chassis. They
 * have no access to the northbound database.
 *
 *  1. The database server has a certificate from a CA that is used for nothing else.
 *  2. It listens on loopback, requires a client certificate from that CA, and takes the
 *     certificate's name as the chassis.
 *  3. Only the controller issues these certificates. It connects each host that its own listener
 *     has authenticated with one that names the host's chassis.
 */
import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { type Clock, Failure, ifThere, pollUntil, type Random } from '#common';
import { type CertificateAndKey, createCa, issueCertificate, renewCertificate } from '#wire';
import { run } from './commands.ts';
import { readCall } from './host-shapes.ts';
import { databases, RaftPlan } from './members/raft-plan.ts';

const files = { authority: 'authority', server: 'server' } as const;
const certificateDays = 825;
/** The server reloads a certificate when its file changes, so renewal needs no restart. */
const renewedDays = 365;
/** Longer than a certificate lasts, so that none outlives the CA. */
const caRenewedDays = 3 * 365;
const bindMs = 5_000;

export interface SouthAccessParts {
  readonly folder: string;
  /** The database's socket, which the controller itself uses. */
  readonly socket: string;
  readonly clock: Clock;
  readonly random: Random;
}

export class SouthAccess {
  private readonly parts: SouthAccessParts;
  private readonly issued = new Map<string, Promise<CertificateAndKey>>();
  private ca: Promise<CertificateAndKey> | undefined;

  constructor(parts: SouthAccessParts) {
    this.parts = parts;
  }

  private path(name: string, kind: 'pem' | 'key'): string {
    return join(this.parts.folder, `${name}.${kind}`);
  }

  get args(): string[] {
    return ['--remote=db:OVN_Southbound,SB_Global,connections', ...this.tlsArgs];
  }

  /** Members' databases use this CA too. The cluster CA would admit nodes and compute hosts. */
  get tlsArgs(): string[] {
    return [
      `--private-key=${this.path(files.server, 'key')}`,
      `--certificate=${this.path(files.server, 'pem')}`,
      `--ca-cert=${this.path(files.authority, 'pem')}`,
    ];
  }

  /** Creates the certificates before the server starts, and renews them before they expire. */
  async prepare(): Promise<void> {
    const authority = await this.authorityOf();
    if (!this.isLasting(authority, caRenewedDays)) {
      // The key stays, so members may renew their copies at different times.
      const { clock, random } = this.parts;
      const parts = { authority, clock, random };
      const certificate = await renewCertificate(authority.certificate, parts);
      const path = this.path(files.authority, 'pem');
      fs.writeFileSync(`${path}.new`, certificate, { mode: 0o600, flush: true });
      fs.renameSync(`${path}.new`, path);
      this.ca = Promise.resolve({ ...authority, certificate });
    }
    await this.loadOrCreate(files.server, () => this.issue('southbound'));
  }

  private async issue(name: string): Promise<CertificateAndKey> {
    const { clock, random } = this.parts;
    const ca = await this.authorityOf();
    return issueCertificate({ authority: ca, name, clock, random, validDays: certificateDays });
  }

  private isLasting({ certificate }: CertificateAndKey, days = renewedDays): boolean {
    const endsMs = Date.parse(new X509Certificate(certificate).validTo);
    return endsMs - this.parts.clock.nowUs() / 1_000 > days * 86_400_000;
  }

  /** Replaces the CA with that of the other members. */
  adopt(ca: CertificateAndKey): void {
    fs.rmSync(this.path(files.server, 'pem'), { force: true });
    this.write(files.authority, ca);
    this.ca = Promise.resolve(ca);
    this.issued.clear();
  }

  async replaceCa(): Promise<void> {
    this.adopt(await this.newCa());
  }

  private newCa(): Promise<CertificateAndKey> {
    const { clock, random } = this.parts;
    return createCa({ cluster: 'southbound', clock, random });
  }

  private write(name: string, { key, certificate }: CertificateAndKey): void {
    fs.writeFileSync(this.path(name, 'key'), key, { mode: 0o600, flush: true });
    fs.writeFileSync(this.path(name, 'pem'), certificate, { mode: 0o600, flush: true });
  }

  authorityOf(): Promise<CertificateAndKey> {
    this.ca ??= this.loadOrCreate(files.authority, () => this.newCa());
    return this.ca;
  }

  private async loadOrCreate(
    name: string,
    make: () => Promise<CertificateAndKey>,
  ): Promise<CertificateAndKey> {
    const [certificate, key] = [this.path(name, 'pem'), this.path(name, 'key')];
    if (fs.existsSync(certificate) && fs.existsSync(key)) {
      const there = {
        certificate: fs.readFileSync(certificate, 'utf8'),
        key: fs.readFileSync(key, 'utf8'),
      };
      if (name === files.authority || this.isLasting(there)) return there;
    }
    const created = await make();
    this.write(name, created);
    return created;
  }

  async connect(chassis: string): Promise<TLSSocket> {
    await this.prepare();
    const ca = await this.authorityOf();
    const before = this.issued.get(chassis);
    const pending =
      before !== undefined && this.isLasting(await before) ? before : this.issue(chassis);
    this.issued.set(chassis, pending);
    const { certificate, key } = await pending;
    const port = await this.listening();
    const socket = connect({
      host: '127.0.0.1',
      port,
      cert: certificate,
      key,
      ca: ca.certificate,
      // The CA signs no other server, so the name needs no check.
      checkServerIdentity: () => undefined,
    });
    await new Promise<void>((resolve, reject) => {
      socket.once('secureConnect', resolve);
      socket.once('error', reject);
    });
    return socket;
  }

  /** Creates the listener if needed. Its port changes with each start of the server. */
  private async listening(): Promise<number> {
    const { clock } = this.parts;
    const port = await pollUntil({ clock, everyMs: 50, limitMs: bindMs }, async () => {
      const bound = await this.boundPort();
      if (bound === undefined) await this.requestListener();
      return bound;
    });
    if (port !== undefined) return port;
    throw new Failure(
      'unreachable',
      'southbound-silent',
      'The OVN southbound database is not accepting compute hosts yet: check `pileus network status`',
    );
  }

  private async boundPort(): Promise<number | undefined> {
    const raft = ifThere(() => fs.readFileSync(join(this.parts.folder, 'raft.json'), 'utf8'));
    if (raft === undefined) {
      const output = await this.control(
        '--if-exists',
        'get',
        'Connection',
        '.',
        'status:bound_port',
      );
      return Number(output.replaceAll('"', '')) || undefined;
    }
    // A clustered server does not publish the port. Never choose its listeners without a role.
    const { voters } = readCall(RaftPlan, JSON.parse(raft));
    const [, south] = databases;
    const fixed = voters.flatMap(({ portBase }) => [
      portBase + south.client,
      portBase + south.raft,
    ]);
    const pid = Number(fs.readFileSync(join(this.parts.folder, 'south.pid'), 'utf8'));
    const listeners = await run('ss', ['-Hltnp', 'src', '127.0.0.1']);
    return [...listeners.matchAll(new RegExp(`127\\.0\\.0\\.1:(\\d+) .*pid=${pid},`, 'g'))]
      .map(([, port]) => Number(port))
      .find((port) => !fixed.includes(port));
  }

  private async requestListener(): Promise<void> {
    const present = await this.control('--bare', '--columns=_uuid', 'list', 'Connection');
    if (present !== '') return;
    await this.control(
      ...['--id=@hosts', 'create', 'Connection'],
      ...['target="pssl:0:127.0.0.1"', 'role=ovn-controller'],
      ...['--', 'set', 'SB_Global', '.', 'connections=@hosts'],
    );
  }

  private async control(...args: string[]): Promise<string> {
    const at = `--db=unix:${this.parts.socket}`;
    const output = await run('ovn-sbctl', [at, '--no-leader-only', '--timeout=5', ...args]);
    return output.trim();
  }
}
