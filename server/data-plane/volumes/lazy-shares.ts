/** The share server of this machine. Its code is loaded by the first plan that has a share. */
import { hash } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { renderAddress } from '#common';
import type { ShareServers } from '#common/share-plan';
import type { ClientConnection } from '#membership/members/member-interfaces';
import { addressOf, isWildcard } from '#membership/ports';
import type { Login, Place, ShareCache, ShareServer } from '#shares';
import type { Gateway } from '../../interfaces/gateway.ts';
import type { ServerContext } from '../../process/context.ts';
import type { Objects } from '../objects.ts';
import type { DataPlaneParts } from '../parts.ts';

type Parts = DataPlaneParts & Objects & { readonly gateway: Gateway };

const holderPrefix = 'share on ';

export class LazyShares {
  /** On a member, its role says whether it serves: at a virtual IP, or at its own address. */
  memberPlace: (() => Promise<Partial<Place> | undefined>) | undefined;
  /** On a member, its role gives the caches of the other members. */
  cacheOn = (_member: string): (ShareCache & { isReachable: boolean }) | undefined => undefined;
  readonly calls: ShareServers;
  private readonly parts: Parts;
  private readonly context: ServerContext;
  private readonly folder: string;
  private loading: Promise<ShareServer> | undefined;
  private server: ShareServer | undefined;
  private isOpen = false;

  constructor(parts: Parts, context: ServerContext) {
    this.parts = parts;
    this.context = context;
    this.folder = `/run/pileus-shares/${hash('sha256', parts.folder.root).slice(0, 8)}`;
    const refusal = 'Shares need root privileges. Run Pileus as root';
    this.calls = {
      serve: async (plan) => {
        const { machine } = this;
        if (process.getuid?.() !== 0) return [{ machine, refusal, shares: [] }];
        if (plan.length > 0 && this.isOpen) this.loading ??= this.load();
        return [{ machine, shares: [], ...(await this.loading)?.serve(plan) }];
      },
    };
    const { volumes } = parts.gateway;
    volumes.beforeCopy = async (id) => {
      if (!(await volumes.attachments.list(id)).some((one) => one.id === id)) return;
      const { holders } = await volumes.holding(id);
      const { flushForCopy } = await import('#shares');
      const others = holders.flatMap(({ host, isConnected }) => {
        const cache = this.cacheOn(host.slice(holderPrefix.length));
        return cache && (isConnected || cache.isReachable) ? cache : [];
      });
      await flushForCopy(id, [this, ...others], context.clock);
    };
  }

  /** Writes this machine's cached changes of a share to its volume. */
  async flush(id: string): Promise<void> {
    await this.server?.flush(id);
  }

  /** Call it when NBD listens. It takes over the mounts that a crash has left. */
  async open(): Promise<void> {
    this.isOpen = true;
    if (this.parts.folder.files.existsSync(this.folder)) this.loading ??= this.load();
    await this.loading;
  }

  async close(): Promise<void> {
    this.isOpen = false;
    await (await this.loading)?.close();
  }

  connections(): readonly ClientConnection[] {
    return this.server?.connections ?? [];
  }

  private get machine(): string {
    return this.parts.membership.member ?? this.context.machine.hostname;
  }

  private async load(): Promise<ShareServer> {
    const { ShareServer } = await import('#shares');
    const { folder, baseAddress, membership, identity, wasProjectOpen } = this.parts;
    const { clock, net, log, observers, settings } = this.context;
    const { address } = await lookup(baseAddress.host);
    this.server = new ShareServer({
      folder: this.folder,
      logFolder: folder.path('log'),
      settings: settings.shares,
      clock,
      net,
      log: log.child({ room: 'shares' }),
      observers,
      volumes: this.volumes(),
      identity: {
        loginsOf: (projectIds) => this.loginsOf(projectIds),
        isProjectOpen: wasProjectOpen,
        onChange: (listener) => identity.onRevoked(listener),
      },
      findPlace: async () => {
        const place = membership.isMember ? await this.memberPlace?.() : {};
        return place && { address, ...place };
      },
    });
    return this.server;
  }

  /** A share's attachment has the ID of its volume. */
  private volumes() {
    const { volumes, socketPath } = this.parts.gateway;
    const { host, port } = addressOf(this.parts.baseAddress, 'nbd');
    const gateway = renderAddress({ host: isWildcard(host) ? '127.0.0.1' : host, port });
    const holder = () => holderPrefix + this.machine;
    const holdersOf = async (id: string) => (await volumes.holding(id)).holders;
    return {
      socketPath,
      isHeldElsewhere: async (id: string) =>
        (await holdersOf(id)).some((one) => one.host !== holder() && one.isConnected),
      take: async (id: string) => {
        await volumes.take({ volume: id, attachment: id, host: holder(), force: true });
        const { exportName, pskIdentity, pskKey } = await volumes.credentials(id, id);
        return this.context.settings.gateway.nbdTls === 'offered'
          ? { uri: `nbd://${gateway}/${exportName}` }
          : { uri: `nbds://${pskIdentity}@${gateway}/${id}`, psk: `${pskIdentity}:${pskKey}` };
      },
      giveBack: async (id: string) => {
        const own = (await holdersOf(id)).find((one) => one.host === holder());
        if (own !== undefined) await volumes.giveBack(id, id, own.generation);
      },
    };
  }

  /** A key has the rights to a project's shares that its roles give it to the project's buckets. */
  private async loginsOf(projectIds: readonly string[]): Promise<Login[]> {
    const { operatorRoles, readerRoles } = this.context.settings.swift;
    return (await this.parts.s3KeysOf(projectIds)).flatMap((key) => {
      const { accessKey, secretKey, scope, roles } = key;
      const has = (names: readonly string[]) => roles.some(({ name }) => names.includes(name));
      const mayWrite = has(operatorRoles);
      if (scope.kind !== 'project' || !(mayWrite || has(readerRoles))) return [];
      return [{ accessKey, secretKey, projectId: scope.id, mayWrite }];
    });
  }
}
