/** Polls one host for reports, and sends it the assignments that it is missing. */
import { messageOf, type Timer } from '#common';
import type { NetworkCore } from '../core.ts';
import type { FunctionHost, Report } from '../host/functions/messages.ts';
import type { PlannedInstance } from './assignments.ts';
import { resourcesOf } from './resources.ts';

export interface PollerParts {
  readonly core: NetworkCore;
  readonly hostname: string;
  readonly host: FunctionHost;
  planned(): readonly PlannedInstance[];
  specOf(planned: PlannedInstance): { readonly spec: unknown } | undefined;
  polled(changed: readonly PlannedInstance[]): Promise<void>;
}

const pollMs = 200;
const eagerMs = 50;
const retryMs = 1_000;

export class HostPoller {
  readonly host: FunctionHost;
  readonly reports = new Map<string, Report>();
  state: 'new' | 'ready' | 'failing' = 'new';
  private readonly parts: PollerParts;
  private readonly sent = new Map<string, string>();
  private readonly acknowledged = new Map<string, string>();
  private isEmpty = false;
  private timer: Timer | undefined;
  private running: Promise<void> | undefined;
  private isClosed = false;

  constructor(parts: PollerParts) {
    this.parts = parts;
    this.host = parts.host;
  }

  /** A host without instances is polled once, to remove any left from before it disconnected. */
  wake(delayMs = 0): void {
    if (this.isClosed || this.running !== undefined) return;
    if (this.isEmpty && this.parts.planned().length === 0) return;
    this.timer?.cancel();
    this.timer = this.parts.core.clock.after(delayMs, () => {
      this.running = this.poll()
        .catch((error: unknown) => this.failed(error))
        .then((pauseMs) => {
          this.running = undefined;
          this.wake(pauseMs);
        });
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await this.running;
  }

  private failed(error: unknown): number {
    const { core, hostname: host } = this.parts;
    if (this.state !== 'failing' && this.parts.planned().length > 0)
      core.log.warn({ host }, `failed to poll a host's network functions: ${messageOf(error)}`);
    this.state = 'failing';
    return retryMs;
  }

  private async poll(): Promise<number> {
    const planned = new Map(this.parts.planned().map((one) => [one.id, one]));
    const roster = [...planned.keys()].map((id) => ({
      id,
      serial: this.acknowledged.get(id) ?? '',
    }));
    this.isEmpty = false;
    const { changed, unassigned } = await this.host.poll(roster);
    for (const known of [this.reports, this.sent, this.acknowledged])
      for (const id of known.keys())
        if (!planned.has(id) || unassigned.includes(id)) known.delete(id);
    for (const one of planned.values()) await this.assign(one);
    // Reports about instances of other hosts are ignored.
    for (const report of changed) await this.receive(planned.get(report.id), report);
    this.isEmpty = roster.length === 0;
    this.state = 'ready';
    await this.parts.polled(changed.flatMap(({ id }) => planned.get(id) ?? []));
    const isApplying = [...this.sent].some(([id, digest]) => {
      const { applied, error, waitsFor } = this.reports.get(id) ?? {};
      return applied !== digest && (error ?? waitsFor) === undefined;
    });
    return isApplying ? eagerMs : pollMs;
  }

  private async assign(planned: PlannedInstance): Promise<void> {
    const { id, kind, digest, ports, isComplete } = planned;
    if (this.sent.get(id) === digest || !isComplete) return;
    const resolved = this.parts.specOf(planned);
    if (resolved === undefined) return;
    const resources = resourcesOf(kind, this.parts.core.settings);
    await this.host.assign({ id, kind, digest, ports, resources, spec: resolved.spec });
    this.sent.set(id, digest);
  }

  private async receive(planned: PlannedInstance | undefined, report: Report): Promise<void> {
    if (planned === undefined) return;
    const { core, hostname } = this.parts;
    this.reports.set(report.id, { ...report, events: [] });
    const hooks = core.functions.hooks.get(planned.kind);
    if (hooks === undefined) return;
    try {
      if (report.events.length > 0) await hooks.events?.(planned.stored, report.events, hostname);
      this.acknowledged.set(report.id, report.serial);
    } catch (error) {
      core.log.warn({ err: error }, `failed to record a function's events: ${messageOf(error)}`);
    }
  }
}
