/**
 * A volume that a guest of this host uses. QEMU connects to the socket of a link, which alone has
 * the secret of this take. Its state is a folder under `/run`, which a reboot forgets.
 */
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '#common/clock';
import { Failure, isFailure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { LinkDaemon } from '#common/mounts/link-daemon';
import { signalProcess } from '#common/system/processes';
import type { Take } from '#common/volume-client/volume-api';
import { linksRoot } from './domain-xml.ts';
import type { Host } from './host-login.ts';

/** The prefix of the names of the hosts' exports. */
export const exportPrefix = 'libvirt-';
/** libvirt gives this folder to the user that QEMU runs as. */
const qemuFolder = '/var/lib/libvirt/qemu';

export interface Migration {
  /** The export of the host that the guest comes from, if its XML names that export. */
  readonly source: string | undefined;
}

export class GuestVolume {
  readonly id: string;
  private readonly link: LinkDaemon;

  constructor(id: string) {
    this.id = id;
    this.link = new LinkDaemon(join(linksRoot, id), systemClock);
  }

  /** The volumes that the guests of this host use. */
  static all(): GuestVolume[] {
    const entries = ifThere(() => fs.readdirSync(linksRoot, { withFileTypes: true })) ?? [];
    return entries.filter((one) => one.isDirectory()).map(({ name }) => new GuestVolume(name));
  }

  get guest(): string | undefined {
    return ifThere(() => fs.readFileSync(this.guestFile, 'utf8'));
  }

  /** The volume was taken for a migration, while another host kept it. */
  get isShared(): boolean {
    return this.link.source?.holdsWrites === true;
  }

  /** A shared volume's writes wait until the migration is certain. */
  allowWrites(): void {
    signalProcess(this.link.pid, 'SIGUSR2');
  }

  /** After a failure, call `stop` if `guest` is the caller's. */
  async start(host: Host, guest: string, migration?: Migration): Promise<void> {
    this.claim(guest);
    await this.link.stop({ force: true });
    await this.link.remove();
    const beside = migration && (await this.makeRoom(host, migration));
    const holdsWrites = beside !== undefined;
    const address = await this.take(host, holdsWrites ? { beside } : { force: 'idle' });
    this.link.write('source', {
      ...address,
      readOnly: false,
      isSizeExact: true,
      mayMigrate: true,
      holdsWrites,
    });
    await this.link.start();
    const { uid, gid } = fs.statSync(qemuFolder);
    fs.chownSync(this.link.socket, uid, gid);
  }

  /** Ends every earlier take of this host. */
  async take({ cloud: { api }, exportName }: Host, how: Take) {
    await api.ensureExport(this.id, { name: exportName, tls: true });
    return await api.addressOf(await api.take(this.id, exportName, { host: hostname(), ...how }));
  }

  /** Stopping needs no API. Another host may take a volume whose holder has no connection. */
  async stop(): Promise<void> {
    await this.link.stop();
    await this.link.remove();
    fs.rmSync(this.link.folder, { recursive: true, force: true });
  }

  /** The last host's export stays, so that the disk of a stopped guest cannot be deleted. */
  async giveBack({ cloud: { api }, exportName }: Host): Promise<void> {
    if ((await api.find('volume', this.id)) === undefined) return;
    const names = (await api.exportsOf(this.id)).map(({ name }) => name);
    if (names.some((name) => name.startsWith(exportPrefix) && name !== exportName))
      await api.deleteExport(this.id, exportName);
    else await api.release(this.id, exportName);
  }

  /** Fails if a guest of this host uses the volume, unless that guest is `guest`. */
  refuseOtherGuest(guest?: string): void {
    const { guest: user = guest } = this;
    if (user === guest) return;
    const message = `The guest ${user} of this host uses volume ${this.id}. Stop that guest, or run: pileus volume unplug ${this.id} ${user}`;
    throw new Failure('conflict', 'volume-in-use', message);
  }

  private claim(guest: string): void {
    for (const folder of [linksRoot, this.link.folder]) {
      fs.mkdirSync(folder, { recursive: true });
      fs.chmodSync(folder, 0o711);
    }
    try {
      fs.writeFileSync(this.guestFile, guest, { flag: 'wx' });
    } catch (error) {
      if (Object(error).code !== 'EEXIST') throw error;
      this.refuseOtherGuest(guest);
    }
  }

  /**
   * A volume has at most two writers, and the source of an earlier migration may have failed to
   * give the volume back. Returns the export to accompany, if there is one.
   */
  private async makeRoom({ cloud: { api }, exportName }: Host, migration: Migration) {
    const others = (await api.holdersOf(this.id)).filter((one) => one.attachment !== exportName);
    const source =
      migration.source ?? (others.find(({ connected }) => connected) ?? others[0])?.attachment;
    if (others.some(({ attachment, connected }) => connected && attachment === source))
      for (const { attachment, generation, connected } of others)
        if (!connected && attachment.startsWith(exportPrefix))
          await api.release(this.id, attachment, generation);
    return source;
  }

  private get guestFile(): string {
    return join(this.link.folder, 'guest');
  }
}

/** Adds the remedy of a KVM host to the refusal of a take. */
export function withRemedy(error: unknown, id: string): unknown {
  if (!isFailure(error) || error.code !== 'http-409') return error;
  const message = `${error.sentence}. If that host has failed or is cut off, run here: pileus volume take ${id} --force`;
  return new Failure(error.kind, 'volume-in-use', message, { cause: error });
}
