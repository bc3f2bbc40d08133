/** A running `pileus csi`, and the calls that Kubernetes would make. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Client, credentials, status } from '@grpc/grpc-js';
import { until } from '#common/testing/until';
import { loadServices } from '../../csi/protocol/services.ts';
import { launcher } from './cloud.ts';

export interface DriverPlan {
  /** For its socket, its log and its mount points. */
  readonly folder: string;
  /** A node without one has a `controller`. */
  readonly openrc?: string;
  readonly controller?: CsiDriver;
  readonly options: readonly string[];
  /** The command that runs it on another machine. */
  readonly prefix?: readonly string[];
  /** Repeats a call while the cloud is failing over, as Kubernetes does. */
  readonly repeats?: boolean;
}

const methods = Object.fromEntries(Object.values(loadServices()).flatMap(Object.entries));
const passing = [status.UNAVAILABLE, status.ABORTED];
const accessMode = { mode: 'SINGLE_NODE_WRITER' };
export const asFileSystem = (fsType = '') => ({ mount: { fsType }, accessMode });
export const asBlock = { block: {}, accessMode };

/** Fails with gRPC's `code` and `details`. */
export async function callDriver(socket: string, name: string, request: object = {}) {
  const { path, requestSerialize, responseDeserialize } = methods[name];
  const own = { 'grpc.use_local_subchannel_pool': 1, 'grpc.enable_http_proxy': 0 };
  const client = new Client(`unix://${socket}`, credentials.createInsecure(), own);
  const answer = Promise.withResolvers<unknown>();
  client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, reply) =>
    error === null ? answer.resolve(reply) : answer.reject(error),
  );
  return Object(await answer.promise.finally(() => client.close()));
}

export class CsiDriver {
  readonly socket: string;
  /** By volume, as Kubernetes keeps them. */
  readonly publishContexts = new Map<string, Record<string, string>>();
  private readonly plan: DriverPlan;
  private child: ChildProcess | undefined;

  constructor(plan: DriverPlan) {
    this.plan = plan;
    this.socket = join(plan.folder, 'csi.sock');
    fs.mkdirSync(plan.folder, { recursive: true });
  }

  async start(): Promise<void> {
    const { folder, openrc = '/dev/null', options, prefix = [] } = this.plan;
    const script = ['sh', '-c', '. "$0" && exec "$@"', openrc];
    const [program = '', ...args] = [
      ...prefix,
      ...script,
      launcher,
      'csi',
      this.socket,
      ...options,
    ];
    const log = fs.openSync(join(folder, 'log'), 'w');
    const child = spawn(program, args, { stdio: ['ignore', log, log] });
    fs.closeSync(log);
    this.child = child;
    const printed = () => fs.readFileSync(join(folder, 'log'), 'utf8');
    await until(() => printed().includes('is ready') || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(`The driver did not start: ${printed()}`);
  }

  /** A path as its process sees it. */
  seen(...path: string[]): string {
    return join(`/proc/${this.child?.pid}/root`, ...path);
  }

  async kill(): Promise<void> {
    if (this.child?.kill('SIGKILL')) await once(this.child, 'exit');
  }

  async call(name: string, request: object = {}) {
    const attempt = () => callDriver(this.socket, name, request);
    if (this.plan.repeats !== true) return await attempt();
    const isFinal = (result?: PromiseSettledResult<unknown>) =>
      result?.status !== 'rejected' || !passing.includes(result.reason.code);
    const settle = async () => (await Promise.allSettled([attempt()]))[0];
    const result = await until(settle, isFinal, { timeoutMs: 900_000 });
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  }

  async createVolume(name: string, more: object = {}): Promise<string> {
    const request = { name, volumeCapabilities: [asFileSystem()], ...more };
    return (await this.call('CreateVolume', request)).volume.volumeId;
  }

  pathsOf(volumeId: string) {
    const at = (name: string) => join(this.plan.folder, `${name}-${volumeId}`);
    return { stagingTargetPath: at('staged'), targetPath: at('pod') };
  }

  /** Gives the volume to this node. */
  async publish(volumeId: string): Promise<void> {
    const { nodeId } = await this.call('NodeGetInfo');
    const { controller = this } = this.plan;
    const request = { volumeId, nodeId, volumeCapability: asBlock };
    const { publishContext } = await controller.call('ControllerPublishVolume', request);
    this.publishContexts.set(volumeId, publishContext);
  }

  /** Returns the pod's path. */
  async mount(volumeId: string, volumeCapability: object = asFileSystem()): Promise<string> {
    const request = { volumeId, volumeCapability, ...this.pathsOf(volumeId) };
    const publishContext = this.publishContexts.get(volumeId);
    await this.call('NodeStageVolume', { ...request, publishContext });
    await this.call('NodePublishVolume', request);
    return request.targetPath;
  }

  async unmount(volumeId: string): Promise<void> {
    const { stagingTargetPath, targetPath } = this.pathsOf(volumeId);
    await this.call('NodeUnpublishVolume', { volumeId, path: targetPath });
    await this.call('NodeUnstageVolume', { volumeId, path: stagingTargetPath });
  }
}
