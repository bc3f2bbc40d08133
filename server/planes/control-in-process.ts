/** One instance of the control plane, in the data plane's process. */

import { createMetrics, pollUntil } from '#common';
import type { HttpTarget } from '#common/http/forwarding';
import type { ApiServer } from '#core/identity';
import { prepareSqliteThread } from '#core/state/sqlite/client';
import type { DataFolder } from '#membership/folder/data-folder';
import { socketsOf } from '#membership/folder/sockets';
import type { OpenedControlPlane } from '../control-plane/control-plane.ts';
import type { ServerContext } from '../process/context.ts';
import type { ControlInput, ControlPlaneInstance, OpenServices } from './control-child.ts';
import type { ServedControlPlane } from './handover.ts';
import { receiveHosts } from './host-connections.ts';

/** A timeout restarts storage too. An orderly stop has no successor yet, so it may take longer. */
const stopMsMax = { orderly: 60_000, kill: 20_000 };
const requestsMsMax = 5_000;

export class ControlInProcess implements ControlPlaneInstance {
  readonly pid = process.pid;
  readonly silentMs = 0;
  readonly ended: Promise<string>;
  api: HttpTarget | undefined;
  private readonly folder: DataFolder;
  private readonly context: ServerContext;
  private readonly end = Promise.withResolvers<string>();
  private readonly opened = new AsyncDisposableStack();
  /** The current start step, which a stop waits for. */
  private step: Promise<unknown> = Promise.resolve();
  private stopping: Promise<void> | undefined;
  private waitsFor = 'its start';
  private requests = 0;

  constructor(folder: DataFolder, context: ServerContext) {
    this.folder = folder;
    this.context = context;
    this.ended = this.end.promise;
  }

  open(input: ControlInput): Promise<OpenServices> {
    return this.asStep(async () => {
      const hasThread = this.context.machine.openSqlite === undefined;
      if (hasThread && input.context.settings.state.url === '') prepareSqliteThread();
      // A member that is not the controller keeps no service in memory.
      const { openIdentity, openServices } = await import('../control-plane/control-plane.ts');
      // A metric can be registered only once, so each instance has its own registry.
      const context = { ...this.context, ...input.context, metrics: createMetrics() };
      const parts = { ...input.parts, folder: this.folder, data: input.data, context };
      const base = await openIdentity(parts, this.opened);
      return (objectApi) =>
        this.asStep(async () =>
          this.serve(await openServices({ ...base, objectApi }, this.opened), context),
        );
    });
  }

  stop(how: 'orderly' | 'kill'): Promise<void> {
    this.stopping ??= this.close(how === 'kill' ? 0 : requestsMsMax);
    // A control plane in this process cannot be killed alone, and must not act beside its
    // successor.
    const limit = this.context.clock.after(stopMsMax[how], () => {
      const facts = { how, waitsFor: this.waitsFor, requests: this.requests };
      this.context.log.error(facts, 'the control plane did not stop in time; ending the process');
      this.context.machine.restart('at once');
    });
    return this.stopping.finally(() => limit.cancel());
  }

  private asStep<T>(work: () => Promise<T>): Promise<T> {
    const step = work();
    this.step = step;
    return step;
  }

  private async serve(
    plane: OpenedControlPlane,
    context: ServerContext,
  ): Promise<ServedControlPlane> {
    const { folder, opened } = this;
    const { takeHost, stored, ...control } = plane.control;
    const hosts = await receiveHosts({ net: context.net, path: socketsOf(folder).hosts }, takeHost);
    opened.defer(() => hosts.close());
    return {
      control: { ...control, metrics: () => context.metrics.metrics() },
      stored: async (accounts) => accounts.forEach(stored),
      info: plane.info,
      listen: () =>
        this.unlessStopping(async () => {
          this.api = this.counted(await plane.listen());
        }),
      startWork: () => this.unlessStopping(plane.startWork),
    };
  }

  /** Counts the requests in flight, which an orderly stop waits for. */
  private counted(api: ApiServer): HttpTarget {
    return {
      upgrade: (request, socket, head) => api.upgrade(request, socket, head),
      request: (request, response) => {
        this.requests += 1;
        response.once('close', () => this.requests--);
        api.serve(request, response);
      },
    };
  }

  private async unlessStopping(work: () => Promise<void>): Promise<void> {
    if (this.stopping === undefined) await this.asStep(work);
  }

  private async close(graceMs: number): Promise<void> {
    const { log } = this.context;
    await Promise.allSettled([this.step]);
    await pollUntil(
      { clock: this.context.clock, everyMs: 20, limitMs: graceMs },
      () => this.requests === 0,
    );
    this.waitsFor = 'its services';
    await this.opened.disposeAsync().catch((error: unknown) => {
      log.error({ err: error }, 'the control plane did not close cleanly');
    });
    this.end.resolve('was stopped');
  }
}
