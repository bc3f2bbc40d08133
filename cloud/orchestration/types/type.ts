/** The interface of resource types. Every action must be idempotent, because it may be repeated. */
import type { Job } from '../jobs/job.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { Schema } from './schema.ts';

export type Service =
  | 'compute'
  | 'image'
  | 'volume'
  | 'network'
  | 'identity'
  | 'key_manager'
  | 'alarming'
  | 'load_balancer'
  | 'object_store';

/** A stack resource, as passed to its type's actions. */
export interface Resource {
  /** The row's id. It is the same for every retry, and different for each replacement. */
  readonly id: string;
  readonly name: string;
  readonly stack: { readonly id: string; readonly name: string; readonly projectId: string };
  readonly physicalId: string | undefined;
  /** Existing resources of the same name: replaced ones, or replacements after a rollback. */
  readonly predecessors: readonly Pick<Resource, 'physicalId' | 'physicalName' | 'properties'>[];
  /** Records a new physical id, so that it is deleted even if the rest of the action fails. */
  created(physicalId: string): void;
  /**
   * The reason for a deletion. `requested`: the stack is being deleted. `retired`: an update
   * removes it, and its data must stay restorable. `discarded`: its creation failed or is rolled
   * back.
   */
  readonly removal: Removal;
  /** How long data that an update removes must stay restorable; 0 disables that. */
  readonly restorableSeconds: number;
  /** During a rollback: the start of the change that is being undone. */
  readonly rollbackSinceMs: number | undefined;
  /** Values that the type saved for a rollback, until the stack commits to the change. */
  readonly undo: ValueMap | undefined;
  /** The physical id of its replacement. */
  readonly successor: string | undefined;
  isOfStack(physicalId: string): boolean;
  othersWith(physicalId: string): readonly Sibling[];
  /** Names of other services' resources have been resolved to ids. */
  readonly properties: ValueMap;
  /** The properties before the change in progress. */
  readonly before: ValueMap;
  readonly metadata: Value;
  /** The type's own state, stored encrypted. `progress` is cleared when an action ends. */
  readonly data: ValueMap;
  readonly progress: ValueMap;
  readonly policy: ValueMap;
  readonly begunMs: number;
  readonly nowMs: number;
  /** The default name, such as `stack-resource-ab12cd34ef56`. */
  readonly physicalName: string;
  /** Secret bytes that are the same for every retry. */
  secretBytes(purpose: string, count: number): Buffer;
  /**
   * Calls a service. Returns undefined if a GET or DELETE gets 404, and otherwise fails with the
   * service's message. A POST takes effect once for each `step` of an action.
   */
  request(request: ServiceRequest): Promise<ValueMap | undefined>;
  get(service: Service, path: string): Promise<ValueMap | undefined>;
  post(service: Service, path: string, body: unknown, step?: string): Promise<ValueMap | undefined>;
  put(service: Service, path: string, body: unknown): Promise<ValueMap | undefined>;
  delete(service: Service, path: string): Promise<ValueMap | undefined>;
  /** Reads from the stack's files, or from any URL that `template_url` allows. */
  templateAt(url: string): Promise<string>;
  /** For work that grows with user input. */
  compute<Input, Output>(job: Job<Input, Output>, input: Input): Promise<Output>;
  readonly nested: NestedStacks;
  readonly configs: Configs;
  readonly deployments: Deployments;
  signalling(): Signalling;
  /** The data of another resource of this stack, by its row's id. */
  dataOf(id: string): Promise<ValueMap | undefined>;
}

export interface Sibling extends Pick<Resource, 'properties' | 'data' | 'metadata'> {
  readonly type: string;
  /** Its deletion has begun, or has failed. */
  readonly isDeleting: boolean;
}

export type Removal = 'requested' | 'retired' | 'discarded';

/** The URLs and the token for signals to a resource. */
export interface Signalling {
  /** The API's URL, which needs the token in a header. */
  readonly url: string;
  readonly token: string;
  /** Reachable from any guest network. It includes the token. */
  readonly guestUrl: string;
}

export interface ServiceRequest {
  readonly service: Service;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  readonly version?: string;
  /** For a request body that is not plain JSON. */
  readonly contentType?: string;
  /** For a response that is not JSON. The result then has only `text`. */
  readonly accept?: string;
  /** For the object store. The result then has `status`, `headers`, `text` and `url`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Distinguishes the POSTs of one action. */
  readonly step?: string;
}

export type SendRequest = (request: ServiceRequest) => Promise<ValueMap | undefined>;

export interface NestedStack {
  readonly template: Value;
  readonly parameters: ValueMap;

  readonly timeoutMins?: number;
  /** It deletes replaced resources without waiting for its parent to commit. */
  readonly cleansUp?: true;
  /** Some of its resources keep their former definitions, which another user may have written. */
  readonly keepsDefinitions?: boolean;
}

export interface NestedState {
  readonly id: string;
  readonly settled: boolean;
  readonly failure: string | undefined;
}

/** A resource's nested stack, which has the resource's id. */
export interface NestedStacks {
  ensure(stack: NestedStack): Promise<void>;
  remove(): Promise<void>;
  /** Starts to delete replaced resources; false if there are none, or a rollback may need them. */
  freeCapacity(): Promise<boolean>;
  state(): Promise<NestedState | undefined>;
  /** Returns all outputs, with null for failed ones, or only the named one, which may fail. */
  outputs(only?: string): Promise<ValueMap>;
  /** Its resources' references by name. `made` omits those that are still being created. */
  references(only?: 'made'): Promise<ValueMap>;
  attribute(resource: string, path: readonly Value[]): Promise<Value>;
  /** The `resources` section of its newest template; empty if the stack does not exist. */
  definitions(): Promise<ValueMap>;
  /** Propagates the parent's action to all its resources, once for each parent revision. */
  visit(action: string): Promise<void>;
}

export interface Config {
  readonly name: string;
  readonly group: string;
  readonly config: Value;
  readonly inputs: Value;
  readonly outputs: Value;
  readonly options: Value;
}

export interface Configs {
  find(id: string): Promise<Config | undefined>;
  /** Stores the config under the resource's id. */
  ensure(config: Config): Promise<void>;
  remove(): Promise<void>;
}

export interface NewDeployment {
  readonly serverId: string;
  readonly transport: string;
  readonly inputs: ValueMap;
  readonly config: Config;
}

/** A resource's software deployment, and the guest's result. */
export interface Deployments {
  /** Takes effect once for each action. */
  ensure(deployment: NewDeployment): Promise<void>;
  state(): Promise<
    { readonly status: string; readonly reason: string; readonly outputs: ValueMap } | undefined
  >;
  remove(): Promise<void>;
}

/** An action's result. It is stored even if `done` is false, and the action is called again. */
export interface Progress {
  readonly done: boolean;
  readonly physicalId?: string;
  readonly data?: ValueMap;
  readonly progress?: ValueMap;
  readonly drift?: ValueMap;
  /** Becomes the resource's `undo`. */
  readonly undo?: ValueMap;
  readonly expiry?: Expiry;
}

/** A resource that exists only for a restore, and is deleted when the restore period ends. */
export interface Expiry extends Pick<ServiceRequest, 'service' | 'path'> {
  /** It is deleted only if it still has this name: renaming it keeps it. */
  readonly name?: string;
}

export const done = (more: Omit<Progress, 'done'> = {}): Progress => ({ done: true, ...more });
export const waiting = (more: Omit<Progress, 'done'> = {}): Progress => ({ done: false, ...more });

export type ResourceAction = (resource: Resource) => Promise<Progress>;

/** User data that is destroyed with a resource. Plans warn of changes that would lose it. */
export interface UserDataInfo {
  /** A noun phrase such as "the contents of the volume"; undefined if there is no data. */
  what(properties: ValueMap): string | undefined;
  /** Its `remove` keeps the resource restorable when an update removes it. */
  readonly isRestorable?: true;
  /** Whether a replacement with the properties `after` takes the data over. */
  isTakenOver?(before: ValueMap, after: ValueMap): boolean;
  /** The data that a change in place overwrites, if any. */
  overwritten?(before: ValueMap, after: ValueMap, changed: readonly string[]): string | undefined;
}

/** The parts of a resource that are hidden from readers. */
export interface SecretParts {
  attribute?(name: string): boolean;
  readonly reference?: true;
  /** The key of a generated secret in its data. That value is masked wherever it appears. */
  readonly data?: string;
}

export interface ResourceType {
  readonly name: string;
  readonly properties: Schema;
  /** Required of every type whose deletion destroys user data. */
  readonly holds?: UserDataInfo;
  /** Attribute names and their descriptions. */
  readonly attributes: Readonly<Record<string, string>>;
  /** Required if the type returns a secret without a service checking the caller's token. */
  readonly secret?: SecretParts;
  /** Its attributes repeat its properties, into which a template may have put a secret. */
  readonly showsProperties?: true;
  readonly create: ResourceAction;
  /** Applies the differences between `before` and `properties` in place. */
  readonly update?: ResourceAction;
  readonly remove: ResourceAction;
  /** Runs before `update` when a replaced resource returns, to undo its replacement's takeovers. */
  readonly reclaim?: ResourceAction;
  /** It only connects others, and `create` restores it. An `exclusive` link's target has one. */
  readonly link?: 'shared' | 'exclusive';
  /** Properties that a failed update with this progress has certainly not changed. */
  untouched?(progress: ValueMap): readonly string[];
  /** Why this change in place is refused, if it is. */
  updateRefusal?(before: ValueMap, after: ValueMap): string | undefined;
  readonly suspend?: ResourceAction;
  readonly resume?: ResourceAction;
  /** Fails if unhealthy. Only kind `missing` or code `resource-in-error` causes a replacement. */
  readonly check?: ResourceAction;
  /** The actual values of drifted properties that `update` can repair. */
  drift?(resource: Resource): Promise<ValueMap>;
  /** Saves the data, and records its ids under `kept`. `isLast` is set before a deletion. */
  snapshot?(resource: Resource, isLast?: boolean): Promise<Progress>;
  /** Derives the properties for a restore from the snapshot's data. */
  readonly restored?: {
    /** A restore replaces the resource instead of updating it. */
    readonly replaces?: true;
    properties(properties: ValueMap, saved: ValueMap): ValueMap;
  };
  /** Every stack update replaces the resource. */
  readonly isRenewed?: true;
  /** For nested stacks: propagates a suspension, resumption, check or snapshot. */
  visit?(resource: Resource, action: string): Promise<Progress>;
  /** For nested stacks: the stack that these properties describe. */
  nestedStack?(properties: ValueMap): NestedStack;
  /** The same for an update, if the result also depends on the resource's state. */
  nestedStackAfterUpdate?(resource: Resource): Promise<NestedStack>;
  validate?(properties: ValueMap, region: string): void;
  /** Charges the running job for what actions will build, such as a group's members. */
  charge?(properties: ValueMap): void;
  /** Takes over an existing physical resource. The default is `check`. */
  readonly adopt?: ResourceAction;
  /** The schema of its `update_policy`, which actions read as `policy`. */
  readonly policies?: Schema;
  readonly adopts?: false;
  /** Whether a policy requires a replacement, although the property can be updated in place. */
  replaces?(property: string, before: ValueMap, after: ValueMap): boolean;
  /** Whether the software configs that the properties name require a replacement. */
  renews?(before: ValueMap, after: ValueMap, find: Configs['find']): Promise<boolean>;
  /** The result of `get_resource`. The default is the physical id. */
  reference?(resource: Resource): Value;
  /** An update in place can change its reference. */
  readonly isReferenceMutable?: boolean;
  /** `path` is the selector that the caller will apply to the result. */
  attribute?(resource: Resource, name: string, path: readonly Value[]): Promise<Value>;
  readonly anyAttribute?: true;
  readonly anyProperty?: true;
  show?(resource: Resource): Promise<ValueMap | undefined>;
  /** Its signals carry a guest's result for its deployment. */
  readonly isDeployment?: true;
  /** Its signals change the size of a group. */
  readonly isScaling?: true;
  /** For CloudFormation's groups and policies: converts properties to the `OS::Heat` type's. */
  asScaling?(properties: ValueMap, data: ValueMap): ValueMap;
  /** Returns the resource's data after a signal, or fails. */
  signal?(data: ValueMap, details: Value): { readonly data: ValueMap; readonly reason: string };
  propertyConflict?(properties: ValueMap): string | undefined;
}
