/** Runs the engines (etcd, Patroni and PostgreSQL) that the plan assigns to this member. */

import { lookup } from 'node:dns/promises';
import * as fs from 'node:fs';
import { assert, ifReachable, ifThere } from '#common';
import { ChildDaemon } from '#common/system/child-daemon';
import { signalPid, startTimeOf, unlessExited } from '#common/system/processes';
import { findLeader, stateIn } from '#membership/members/liveness/verdict';
import { issueCertificate } from '#wire';
import type { FailoverMember } from '../election/failover-member.ts';
import { waitFor } from '../election/wait-for.ts';
import { EngineClient } from './engine-client.ts';
import {
  certificateName,
  type EngineConfigInput,
  etcdEnvironment,
  patroniConfig,
  peerCertificateFile,
} from './engine-config.ts';
import { EngineFolder } from './engine-folder.ts';
import { findPeerAt, hasOutdatedUrl, isAtUrlOfAnother, peerNames } from './etcd-addresses.ts';
import { ensurePrograms } from './install.ts';
import { releaseOwnUrl } from './patroni-addresses.ts';
import { PeerProxy } from './peer-proxy.ts';
import {
  endpointOf,
  findEtcdMember,
  isVoter,
  type ManagedDatabasePlan,
  portOffsets,
} from './plan.ts';
import type { FailoverPrograms } from './programs.ts';

/** Every member holds the CA's key, so a short lifetime would protect nothing. */
export const certificateValidDays = 36_500;
/** Without a controller for this long, no fit standby can be promoted. */
const lastResortMs = 60_000;
const probeEveryMs = 30_000;
const missedProbesMax = 3;

interface Prepared {
  readonly generation: string;
  readonly ca: string;
  readonly programs: FailoverPrograms;
  readonly address: string;
  readonly client: EngineClient;
}

export class DatabaseEngines {
  readonly files: EngineFolder;
  private readonly member: FailoverMember;
  private readonly etcd: ChildDaemon;
  private readonly patroni: ChildDaemon;
  private readonly proxy = new PeerProxy((url) => this.resolvePeer(url));
  private prepared: Prepared | undefined;
  private plan: ManagedDatabasePlan | undefined;
  /** The names in etcd's peer certificate. */
  private certifiedNames = '';
  private mayStartPatroni = false;
  private readonly missedProbes = { etcd: 0, patroni: 0 };
  private probedMs: number;
  private ledMs: number;
  /** Whether the running Patroni was told that this member must not be promoted. */
  private isTaggedUnfit = false;

  constructor(member: FailoverMember) {
    this.member = member;
    const { folder, peers, context } = member;
    const daemon = (name: string, graceMs: number) =>
      new ChildDaemon({
        name,
        graceMs,
        pidFile: folder.path('run', `${name}.pid`),
        logFile: folder.path('log', `${name}.log`),
        clock: context.clock,
        log: context.log,
      });
    this.probedMs = context.clock.monotonicMs();
    this.ledMs = this.probedMs;
    this.files = new EngineFolder(folder, peers.self.portBase);
    this.etcd = daemon('etcd', 3_000);
    this.patroni = daemon('patroni', 10_000);
  }

  isPreparedFor({ generation }: Pick<ManagedDatabasePlan, 'generation'>): boolean {
    return this.prepared?.generation === generation;
  }

  /** Also true before the first start, because the postmaster may outlive an earlier process. */
  hasReplacedCa({ generation, authority }: ManagedDatabasePlan): boolean {
    const ca = this.prepared?.ca ?? this.files.ca;
    return ca !== undefined && ca !== authority.certificate && this.files.generation === generation;
  }

  get client(): EngineClient {
    assert(this.prepared !== undefined, 'the engines are prepared before they are called');
    return this.prepared.client;
  }

  problems(): string[] {
    return [this.etcd, this.patroni].flatMap(({ problem }) => problem ?? []);
  }

  /** Data on which etcd keeps crashing counts as lost. */
  hasEtcdData(name: string): boolean {
    return this.hasRaftLog(name) && !this.etcd.isCrashLooping;
  }

  private hasRaftLog(name: string): boolean {
    return fs.existsSync(this.files.path('db', `etcd-${name}`, 'member', 'wal'));
  }

  /** Idempotent; calls must not overlap. */
  async apply(plan: ManagedDatabasePlan, isFounder: boolean, signal?: AbortSignal): Promise<void> {
    const { files } = this;
    const { self } = this.member.peers;
    const isReplica = plan.replicas.includes(self.id);
    const etcdMember = findEtcdMember(plan.etcd, self);
    // A former replica keeps its vote until etcd has removed it.
    const isNeeded = isReplica || etcdMember !== undefined;
    const isCurrent =
      files.generation === plan.generation || (isFounder && files.generation === plan.inherits);
    if (fs.existsSync(files.path()) && !(isNeeded && isCurrent)) {
      await this.stop();
      await files.retire();
    }
    if (!isNeeded) return;
    if (!fs.existsSync(files.path())) await this.stop();
    this.prepared ??= await this.prepare(plan, signal);
    this.plan = plan;
    await this.certifyPeer(plan);
    const { programs, address } = this.prepared;
    const config = { plan, self, address, files, isFounder };
    // A voter without its Raft log could vote twice. The controller gives it a new identity.
    if (etcdMember?.isLearner === false && !isFounder && !this.hasRaftLog(etcdMember.name))
      return this.etcd.stop();
    if (etcdMember === undefined) await this.etcd.stop();
    else
      await this.etcd.ensure(etcdMember.name, async () => {
        await this.removeEtcdData(etcdMember.name);
        const hasMoves = this.member.peers.list().some((one) => hasOutdatedUrl(plan, one));
        const proxy = hasMoves ? await this.proxy.ensure() : undefined;
        return {
          command: files.wrap([programs.etcd]),
          env: etcdEnvironment(config, { name: etcdMember.name, proxy }),
        };
      });
    await this.ensurePatroni(config, programs);
    if (isVoter(plan, self)) await this.killIfHung();
  }

  /** Stops Patroni first, which needs etcd to release the leader key for an immediate takeover. */
  async stop(): Promise<void> {
    await this.patroni.stop();
    await Promise.all([this.stopPostmaster(), this.etcd.stop()]);
    this.proxy.close();
    this.prepared = undefined;
    this.certifiedNames = '';
  }

  private resolvePeer(url: string): { host: string; port: number } | undefined {
    const peer = this.plan && findPeerAt(this.plan, this.member.peers.list(), url);
    return peer && { host: peer.host, port: peer.portBase + portOffsets.etcdPeer };
  }

  private async certifyPeer(plan: ManagedDatabasePlan): Promise<void> {
    const hosts = peerNames(plan, this.member.peers.self);
    if (hosts.join() === this.certifiedNames) return;
    const { certificate, key } = await this.issue(plan.authority, hosts);
    this.files.write(peerCertificateFile, `${certificate}\n${key}`);
    this.certifiedNames = hosts.join();
  }

  private issue(authority: ManagedDatabasePlan['authority'], hosts: readonly string[]) {
    const { clock, random } = this.member.context;
    const subject = { name: certificateName, hosts, validDays: certificateValidDays };
    return issueCertificate({ authority, clock, random, ...subject });
  }

  private async removeEtcdData(except: string): Promise<void> {
    for (const name of fs.readdirSync(this.files.path('db')))
      if (name.startsWith('etcd-') && name !== `etcd-${except}`)
        await fs.promises.rm(this.files.path('db', name), { recursive: true });
  }

  private async prepare(
    { generation, major, authority }: ManagedDatabasePlan,
    signal: AbortSignal | undefined,
  ): Promise<Prepared> {
    const { files, member } = this;
    const { clock } = member.context;
    const { host } = member.peers.self;
    const programs = await ensurePrograms(major, signal);
    const { address } = await lookup(host);
    await files.create(generation);
    const { certificate, key } = await this.issue(authority, [...new Set([host, address])]);
    files.write('ca.pem', authority.certificate);
    files.write('member.key', key);
    files.write('member.pem', certificate);
    const client = new EngineClient({ ca: authority.certificate, cert: certificate, key }, clock);
    return { generation, ca: authority.certificate, programs, address, client };
  }

  private async ensurePatroni(
    config: EngineConfigInput,
    programs: FailoverPrograms,
  ): Promise<void> {
    const { plan, self, files } = config;
    const usable = plan.replicas.length === 2 ? [self, ...this.member.peers.list()] : [self];
    const voter = usable.find((member) => isVoter(plan, member));
    // This member becomes a voter soon. Wait, because Patroni reads its etcd address only once.
    if (voter === undefined) return;
    this.mayStartPatroni ||=
      !isAtUrlOfAnother(plan, self) ||
      (await ifReachable(releaseOwnUrl(this.client, { self, voter }))) === true;
    if (!this.mayStartPatroni) return;
    const etcd = endpointOf(voter, 'etcd');
    const isUnfit = this.isBarred();
    const writeConfig = () => {
      const content = patroniConfig(config, { bin: programs.postgres.bin, etcd, isUnfit });
      files.write('patroni.yml', JSON.stringify(content, null, 2));
    };
    await this.patroni.ensure(etcd, async () => {
      if (!files.hasDatabase) await files.retire('db', 'data');
      // After a reboot, the PID in a stale lock file may belong to another process.
      if (this.findPostmaster() === undefined)
        for (const name of fs.readdirSync(files.path('db')))
          if (name.endsWith('.lock')) fs.rmSync(files.path('db', name), { force: true });
      writeConfig();
      this.isTaggedUnfit = isUnfit;
      // Patroni resolves its own address at startup, which takes 10 s if DNS does not respond.
      const env = {
        RES_OPTIONS: 'timeout:1 attempts:1',
        HOME: files.inner('db'),
        MALLOC_ARENA_MAX: '1',
      };
      return { command: files.wrap([...programs.patroni, files.inner('patroni.yml')]), env };
    });
    if (isUnfit === this.isTaggedUnfit) return;
    writeConfig();
    if (await ifReachable(this.client.reload(self))) this.isTaggedUnfit = isUnfit;
  }

  /** An unfit member is promoted only as a last resort: it may have the newest commits. */
  private isBarred(): boolean {
    const { peers, context } = this.member;
    const [verdict, nowMs] = [peers.verdict(), context.clock.monotonicMs()];
    if (findLeader(verdict) !== undefined) this.ledMs = nowMs;
    return stateIn(verdict, peers.self.name) === 'unfit' && nowMs - this.ledMs < lastResortMs;
  }

  /**
   * Probes only with a quorum, because without a quorum a freshly started daemon does not respond.
   */
  private async killIfHung(): Promise<void> {
    const { peers, context } = this.member;
    if (context.clock.monotonicMs() - this.probedMs < probeEveryMs) return;
    this.probedMs = context.clock.monotonicMs();
    if (
      2 * peers.list().filter(({ name }) => peers.isReachable(name)).length <=
      peers.list().length
    )
      return;
    const probe = async (name: 'etcd' | 'patroni', call: Promise<object>) => {
      this.missedProbes[name] = (await ifReachable(call)) ? 0 : this.missedProbes[name] + 1;
      if (this.missedProbes[name] < missedProbesMax) return;
      this.missedProbes[name] = 0;
      context.log.error(`${name} does not respond; restarting it`);
      this[name].kill();
    };
    await Promise.all([
      probe('etcd', this.client.etcdMembers(peers.self)),
      probe('patroni', this.client.node(peers.self)),
    ]);
  }

  /** The postmaster outlives a Patroni that was killed. */
  private async stopPostmaster(): Promise<void> {
    const pid = this.findPostmaster();
    if (pid === undefined) return;
    signalPid(pid, 'SIGQUIT');
    await waitFor(
      { clock: this.member.context.clock, limitMs: 8_000 },
      async () => startTimeOf(pid) && `PostgreSQL (pid ${pid}) has not exited`,
    );
  }

  private findPostmaster(): number | undefined {
    const data = this.files.path('db', 'data');
    const pid = Number.parseInt(
      ifThere(() => fs.readFileSync(`${data}/postmaster.pid`, 'utf8')) ?? '',
      10,
    );
    if (!fs.existsSync(`/proc/${pid}/cwd`)) return undefined;
    const its = unlessExited(() => fs.statSync(`/proc/${pid}/cwd`));
    const ours = ifThere(() => fs.statSync(data));
    return its?.ino === ours?.ino && its?.dev === ours?.dev ? pid : undefined;
  }
}
