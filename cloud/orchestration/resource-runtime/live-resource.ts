/** Implements `Resource`: service calls, nested stacks and deterministic secrets for types. */
import { createHash, createHmac, hkdfSync } from 'node:crypto';
import type { StackContext } from '../core.ts';
import { metadataAddress } from '../deployments/address.ts';
import { deploymentsFor } from '../deployments/of-resource.ts';
import { compute } from '../jobs/compute.ts';
import type { Job } from '../jobs/job.ts';
import { templateAt } from '../stack-model/fetch-files.ts';
import { at, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type {
  Configs,
  Deployments,
  NestedStacks,
  Removal,
  Resource,
  Service,
  ServiceRequest,
  Sibling,
  Signalling,
} from '../types/type.ts';
import { configsOf } from './configs.ts';
import { callAsAdopted } from './foreign.ts';
import { sendServiceRequest } from './requests.ts';
import type { ResourceRecord } from './resource-record.ts';
import { limitedDelegation, tokenFor } from './rights.ts';
import { undoOf } from './state.ts';

export class LiveResource implements Resource {
  readonly id: string;
  readonly name: string;
  readonly stack: Resource['stack'];
  readonly physicalId: string | undefined;
  readonly properties: ValueMap;
  readonly before: ValueMap;
  readonly metadata: Value;
  readonly data: ValueMap;
  readonly progress: ValueMap;
  readonly begunMs: number;
  readonly nowMs: number;
  createdId: string | undefined;
  private readonly record: ResourceRecord;
  private readonly around: StackContext;
  private within: NestedStacks | undefined;

  /** In `properties`, names have been resolved to ids. */
  constructor(
    record: ResourceRecord,
    around: StackContext,
    properties: ValueMap,
    before: ValueMap = {},
  ) {
    const { row, state } = record;
    const { stack, core } = around;
    this.record = record;
    this.around = around;
    this.id = row.id;
    this.name = row.name;
    this.stack = { id: stack.id, name: stack.name, projectId: stack.project_id };
    this.physicalId = row.physical_id ?? undefined;
    this.properties = properties;
    this.before = before;
    this.metadata = state.metadata;
    this.data = state.data;
    this.progress = state.progress;
    this.begunMs = Number(row.begun_at_us) / 1000;
    this.nowMs = core.nowUs() / 1000;
  }

  get policy(): ValueMap {
    const policy = at(this.progress, policyKey);
    return isMap(policy) ? policy : {};
  }

  get physicalName(): string {
    const known = at(this.data, nameKey);
    if (typeof known === 'string') return known;
    const letters = createHash('sha256').update(this.id).digest().subarray(0, 12);
    const tail = [...letters].map((byte) => 'abcdefghijklmnopqrstuvwxyz234567'[byte % 32]).join('');
    return `${`${this.stack.name}-${this.name}`.slice(0, 242)}-${tail}`;
  }

  private get secret(): Buffer {
    const { core, stack } = this.around;
    return Buffer.from(core.sealer.open(stack.id, stack.secret), 'base64');
  }

  secretBytes(purpose: string, count: number): Buffer {
    return Buffer.from(hkdfSync('sha256', this.secret, '', `${this.id}/${purpose}`, count));
  }

  async request(request: ServiceRequest): Promise<ValueMap | undefined> {
    const { row } = this.record;
    const caller = { key: `${this.id}.${row.action}.${row.revision}`, token: () => this.token() };
    const send = (one: ServiceRequest) => sendServiceRequest(this.around.core, caller, one);
    const adopted = { projectId: this.stack.projectId, physicalId: this.physicalId };
    return await (row.adopted_by === null ? send(request) : callAsAdopted(send, request, adopted));
  }

  get(service: Service, path: string) {
    return this.request({ service, method: 'GET', path });
  }

  post(service: Service, path: string, body: unknown, step = '') {
    return this.request({ service, method: 'POST', path, body, step });
  }

  put(service: Service, path: string, body: unknown) {
    return this.request({ service, method: 'PUT', path, body });
  }

  delete(service: Service, path: string) {
    return this.request({ service, method: 'DELETE', path });
  }

  private async token(): Promise<string> {
    const { core, stack, evaluation } = this.around;
    if (evaluation !== undefined) return await evaluation.token();
    const { delegation, adopted_by: adopter } = this.record.row;
    return await tokenFor(core, limitedDelegation(core, delegation, adopter ?? delegation), stack);
  }

  async templateAt(url: string): Promise<string> {
    const { core, stack, content } = this.around;
    const sent = Object.hasOwn(content.files, url) ? content.files[url] : undefined;
    if (sent !== undefined) return sent;
    return await templateAt(core.templates, url, {
      token: await this.token(),
      projectId: stack.project_id,
    });
  }

  compute<Input, Output>(job: Job<Input, Output>, input: Input): Promise<Output> {
    return compute(this.around, job, input);
  }

  // An arrow function, because wrapping types call it on an object that inherits from this.
  readonly created = (physicalId: string): void => {
    this.createdId = physicalId;
  };

  get removal(): Removal {
    const removal = at(this.progress, removalKey);
    return removal === 'retired' || removal === 'discarded' ? removal : 'requested';
  }

  get restorableSeconds(): number {
    return this.around.core.restorableSeconds;
  }

  get rollbackSinceMs(): number | undefined {
    const { rollback } = this.around.content;
    return rollback && rollback.sinceUs / 1000;
  }

  get undo(): ValueMap | undefined {
    return undoOf(this.around.stack, this.record);
  }

  get predecessors(): Resource['predecessors'] {
    const { row } = this.record;
    return this.around.siblings
      .filter((one) => one.name === this.name && one.id !== this.id)
      .filter((one) => one.row.stands_for === row.stands_for)
      .map((one) => new LiveResource(one, this.around, one.state.applied ?? one.state.wanted));
  }

  get successor(): string | undefined {
    const next = this.around.siblings.find((one) => one.name === this.name && one.isCurrent);
    const isOther = next !== undefined && next.id !== this.id && !this.record.isCurrent;
    const isSame = next?.row.stands_for === this.record.row.stands_for;
    return isOther && isSame ? (next.row.physical_id ?? undefined) : undefined;
  }

  isOfStack(physicalId: string): boolean {
    return this.around.siblings.some((one) => one.row.physical_id === physicalId);
  }

  othersWith(physicalId: string): Sibling[] {
    return this.around.siblings
      .filter(({ id, row }) => id !== this.id && row.physical_id === physicalId)
      .map(({ row, state }) => ({
        type: row.stands_for,
        isDeleting: row.action === 'DELETE',
        properties: state.applied ?? state.wanted,
        data: state.data,
        metadata: state.metadata,
      }));
  }

  get nested(): NestedStacks {
    this.within ??= this.around.core.nestedStacks(this.around, this.record, this.physicalName);
    return this.within;
  }

  get configs(): Configs {
    return configsOf(this.around.core, this.stack.projectId, this.physicalId ?? this.id);
  }

  get deployments(): Deployments {
    const { row, revision } = this.record;
    const { id, name, projectId } = this.stack;
    return deploymentsFor(this.around.core, {
      id: this.id,
      name: this.name,
      projectId,
      stack: `${name}/${id}`,
      action: row.action,
      revision,
    });
  }

  signalling(): Signalling {
    const { id, name, projectId } = this.stack;
    const path = [projectId, 'stacks', name, id, 'resources', this.name, 'signal'];
    const proof = createHmac('sha256', this.secret).update(`signal/${this.id}`).digest('base64url');
    const token = `${signalPrefix}${id}.${this.id}.${proof}`;
    return {
      url: `${this.around.core.url}/v1/${path.map(encodeURIComponent).join('/')}`,
      guestUrl: `${metadataAddress}/signals/${token}`,
      token,
    };
  }

  async dataOf(id: string): Promise<ValueMap | undefined> {
    return this.around.siblings.find((one) => one.id === id)?.state.data;
  }
}

/** In an adopted resource's data: its default physical name. */
export const nameKey = 'physical_name';

/** In the progress of a deletion: its `Removal`. */
export const removalKey = 'removal';

/** In the progress of a change: the resolved `update_policy`. */
export const policyKey = 'policy';

export const signalPrefix = 'signal.';
