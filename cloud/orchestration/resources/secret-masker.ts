/**
 * Masks a stack's secrets according to the caller's rights.
 *
 * Readers see no secret. Callers who may export the stack see everything, except for hidden values
 * in parameters, the environment and a nested stack's template.
 */
import { callerOf, type Request } from '../caller.ts';
import type { Content, StackCore } from '../core.ts';
import { ReaderValues } from '../resource-runtime/reader-values.ts';
import { type Secrets, secretsOf } from '../resource-runtime/secrets.ts';
import { StackValues } from '../resource-runtime/values.ts';
import { readingToken } from '../stack-model/authors.ts';
import { projectOf } from '../stack-model/find.ts';
import { masked, maskedFields } from '../stack-model/masked.ts';
import type { StackRevision, StackView } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import type { StackDefinition } from '../template/definition.ts';
import type { Environment } from '../template/environment.ts';
import { fullyMasked, mask } from '../template/mask.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { environmentView, stackDetail } from '../views.ts';

/** An export contains every secret, so masking is pointless for callers who may export. */
export const canSeeSecrets = (request: Request): boolean =>
  request.may('stacks:export', { project_id: projectOf(request) });

export class SecretMasker {
  readonly core: StackCore;
  readonly stack: StackRow;
  private readonly request: Request;
  private readonly snapshot: Content | undefined;
  private readonly isReader: boolean;
  private known: Promise<Secrets> | undefined;

  constructor(core: StackCore, request: Request, stack: StackRow, snapshot?: Content) {
    this.core = core;
    this.stack = stack;
    this.request = request;
    this.snapshot = snapshot;
    this.isReader = !canSeeSecrets(request);
  }

  private secrets(): Promise<Secrets> {
    const which = this.isReader ? 'all' : 'hidden';
    this.known ??= secretsOf(this.core, this.stack, { which, also: this.snapshot });
    return this.known;
  }

  private async isOpaque(): Promise<boolean> {
    return this.isReader && (await this.secrets()).isOpaque;
  }

  /** Evaluates outputs and attributes. Pass the results through `shown` or `rows`. */
  async values(view: StackView): Promise<StackValues> {
    let token: Promise<string> | undefined;
    const tokenOf = () => {
      token ??= readingToken(this.core, callerOf(this.request), view);
      return token;
    };
    return this.isReader
      ? new ReaderValues(view, tokenOf, await this.isOpaque())
      : new StackValues(view, tokenOf);
  }

  async shown<T extends Value>(value: T): Promise<T> {
    return this.isReader ? await masked(this, await this.secrets(), value) : value;
  }

  async rows<T extends object>(rows: readonly T[], fields: readonly (keyof T)[]): Promise<T[]> {
    if (!this.isReader) return [...rows];
    return await maskedFields((values) => this.shown(values), rows, fields);
  }

  async stored(value: Value): Promise<Value> {
    return await this.shown((await this.isOpaque()) ? fullyMasked(value) : value);
  }

  /** Masks a template or parameters. Members get a root stack's intact, to send them back. */
  async input(value: Value): Promise<Value> {
    if (this.stack.parent_id === null) return await this.shown(value);
    if (this.isReader) return await this.stored(value);
    return await masked(this, await this.secrets(), value);
  }

  /** Masks a stack's status reason, which quotes other services only after a failure. */
  async summary<T extends { readonly stack_status_reason: string }>(summary: T): Promise<T> {
    if (this.stack.failure === null && this.stack.cause === null) return summary;
    return { ...summary, stack_status_reason: await this.shown(summary.stack_status_reason) };
  }

  async detail(current: StackRevision) {
    const detail = await this.summary(stackDetail(this.request, current));
    return { ...detail, parameters: await this.parameters(detail.parameters) };
  }

  private async parameters(parameters: ValueMap): Promise<ValueMap> {
    const own = Object.entries(parameters).filter(([name]) => !/^(OS|AWS)::/.test(name));
    const values = (await this.input(own.map(([, value]) => value))) as readonly Value[];
    return {
      ...parameters,
      ...Object.fromEntries(own.map(([name], at) => [name, values[at] ?? null])),
    };
  }

  async environment(environment: Environment, { template }: StackDefinition) {
    const own = [...template.parameters.values()].filter((one) => one.hidden);
    const hidden = new Set(own.map(({ name }) => name));
    const { parameters, parameter_defaults: defaults, ...rest } = environmentView(environment);
    const { names } = await this.secrets();
    return {
      parameters: await this.parameters(withMasks(parameters, hidden)),
      parameter_defaults: await this.shown(withMasks(defaults, names)),
      ...rest,
    };
  }
}

const withMasks = (values: ValueMap, names: ReadonlySet<string>): ValueMap =>
  Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, names.has(name) ? mask : value]),
  );
