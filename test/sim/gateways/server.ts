/** A server with one disk, which is live-migrated, or evacuated if its machine seems dead. */
import type { Gateway } from '../volumes/gateway.ts';
import type { VolumeModel } from '../volumes/volume-model.ts';
import { Client, clientSectors } from './client.ts';
import type { Cloud } from './cloud.ts';
import { nbdSockets } from './mesh.ts';

const attachment = 'root';

export class Server {
  /** The last guest is the current one. */
  readonly guests: Client[] = [];
  volume = '';
  host: Gateway;
  /** Its machines do not lose power while this is set. */
  isMoving = false;
  private readonly cloud: Cloud;
  private readonly model: VolumeModel;

  constructor(cloud: Cloud) {
    this.cloud = cloud;
    this.model = cloud.newModel(clientSectors);
    this.host = cloud.some(cloud.gateways);
  }

  async create(): Promise<void> {
    this.volume = await this.cloud.newVolume(this.model);
    await this.boot();
  }

  /** Unflushed writes may be lost, since the guest is too. */
  evacuate(): Promise<void> {
    return this.move('evacuate', async (guest) => {
      guest.disk.vanish();
      this.model.doubt();
      await this.cloud.until((volumes) => volumes.detach(this.volume, attachment, { force: true }));
      await this.boot();
    });
  }

  migrate(): Promise<void> {
    const { cloud, volume } = this;
    return this.move('migrate', async (source) => {
      const target = this.connect(
        await cloud.until((volumes) => volumes.offerAttachment(volume, attachment)),
      );
      await target.disk.ready;
      await cloud.time.sleep(2000);
      await source.stop();
      await source.disk.any.flush();
      source.disk.leave();
      await cloud.until((volumes) => volumes.settleAttachment(volume, attachment, 'next'));
      target.start();
    });
  }

  private async move(how: string, run: (guest: Client) => Promise<void>): Promise<void> {
    const { cloud, host } = this;
    const guest = this.guests.at(-1);
    if (this.isMoving || guest === undefined) return;
    this.isMoving = true;
    this.host = cloud.some(cloud.gateways.filter((one) => one !== host));
    cloud.note(`${how} from ${host.name} to ${this.host.name}`);
    await run(guest);
    cloud.note(`the server runs on ${this.host.name}`);
    this.isMoving = false;
  }

  private async boot(): Promise<void> {
    const request = { volume: this.volume, id: attachment };
    await this.connect(await this.cloud.until((volumes) => volumes.attach(request))).boot();
  }

  private connect({ exportName }: { readonly exportName: string }): Client {
    const { cloud, model, host } = this;
    const { time, random, moments } = cloud;
    const guest = new Client({
      time,
      random,
      moments,
      model,
      exportName,
      first: 0,
      connect: (party) => host.connect(party, nbdSockets.guest),
      report: (violation) => cloud.report(`the guest on ${host.name}: ${violation}`),
    });
    this.guests.push(guest);
    return guest;
  }
}
