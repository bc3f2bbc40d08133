/** What a type of resource can do. All of it may be asked again after it has worked: a step creates or adopts. */
import type { Job } from '../jobs/job.ts';
import type { Value, ValueMap } from '../template/value.ts';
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

/** One resource of a stack, as its type sees it. */
export interface Resource {
  /** Of its row: the same at every try, another for each replacement. */
  readonly id: string;
  readonly name: string;
  readonly stack: { readonly id: string; readonly name: string; readonly projectId: string };
  readonly physicalId: string | undefined;
  /** The other resources of its name that still exist: those that it replaces, or that replaced it before a rollback. */
  readonly predecessors: readonly Pick<Resource, 'physicalId' | 'physicalName' | 'properties'>[];
  /** Records the id of what a service has just created, so that it is deleted even if the rest of the action fails. */
  created(physicalId: string): void;
  /**
   * Why it is being deleted: its stack's deletion was `requested`; an update has `retired` it, and its data must stay restorable; or it is
   * `discarded`, because its creation failed or is rolled back.
   */
  readonly removal: Removal;
  /** How long data that an update removes must stay restorable; 0 for not at all. */
  readonly restorableSeconds: number;
  /** During a rollback: when the change began that is undone. */
  readonly rollbackSinceMs: number | undefined;
  /** What its type has noted for a rollback, until the stack commits to the change. */
  readonly undo: ValueMap | undefined;
  /** What has taken the place of this one. */
  readonly successor: string | undefined;
  /** Whether something of this physical id belongs to the stack. */
  isOfStack(physicalId: string): boolean;
  /** The other resources of the stack that have this physical id. */
  othersWith(physicalId: string): readonly Sibling[];
  /** Names of things of services are ids here. */
  readonly properties: ValueMap;
  /** Before the change that is under way. */
  readonly before: ValueMap;
  readonly metadata: Value;
  /** What the type stores, encrypted; `progress` is gone when an action has ended. */
  readonly data: ValueMap;
  readonly progress: ValueMap;
  /** Its `update_policy`, for types that have `policies`. */
  readonly policy: ValueMap;
  /** When the action that is under way began. */
  readonly begunMs: number;
  readonly nowMs: number;
  /** `stack-resource-ab12cd34ef56`: what it is called when nobody says. */
  readonly physicalName: string;
  /** Secret bytes that are the same at every try. */
  secretBytes(purpose: string, count: number): Buffer;
  /**
   * Asks a service; undefined when a GET or DELETE finds nothing (404). Refusals are failures with the service's words. A POST is carried
   * out once for each `step` of an action, however often it is asked.
   */
  ask(request: ServiceRequest): Promise<ValueMap | undefined>;
  /** From the stack's files, or from where a request's `template_url` may point. */
  templateAt(url: string): Promise<string>;
  /** For work that grows with what users send. */
  compute<Input, Output>(job: Job<Input, Output>, input: Input): Promise<Output>;
  readonly nested: NestedStacks;
  readonly configs: Configs;
  readonly deployments: Deployments;
  signalling(): Signalling;
  /** What another resource of this stack keeps; by its row's id. */
  dataOf(id: string): Promise<ValueMap | undefined>;
}

export interface Sibling extends Pick<Resource, 'properties' | 'data' | 'metadata'> {
  readonly type: string;
  /** Its deletion has begun, or has failed. */
  readonly isGoing: boolean;
}

export type Removal = 'requested' | 'retired' | 'discarded';

/** Where signals for a resource go, and by whose right. */
export interface Signalling {
  /** Of the API, which wants the token in a header. */
  readonly url: string;
  readonly token: string;
  /** For guests, whatever their network is; the token is in it. */
  readonly guestUrl: string;
}

export interface ServiceRequest {
  readonly service: Service;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  /** The microversion, where it matters. */
  readonly version?: string;
  /** Of the body, where it is not plain JSON. */
  readonly contentType?: string;
  /** Of the answer, where it is not JSON: its `text` is all that there is. */
  readonly accept?: string;
  /** For the object store, which keeps its settings in headers. It answers with `status`, `headers`, `text` and its own `url`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Tells apart POSTs of one action. */
  readonly step?: string;
}

export interface NestedStack {
  readonly template: Value;
  readonly parameters: ValueMap;
  readonly files?: Readonly<Record<string, string>>;
  /** The surrounding environment's types and defaults hold within, unless said. */
  readonly ownEnvironment?: true;
  readonly timeoutMins?: number;
  /** It deletes what it replaces without waiting for the stack around it to commit. */
  readonly cleansUp?: true;
  /** Some of its resources keep their former definitions, which another user may have written. */
  readonly keepsDefinitions?: boolean;
}

export interface NestedState {
  readonly id: string;
  readonly settled: boolean;
  readonly failure: string | undefined;
}

/** Stacks that belong to a resource; their id is the resource's own. */
export interface NestedStacks {
  /** Creates it, or updates it to this. */
  ensure(stack: NestedStack): Promise<void>;
  remove(): Promise<void>;
  /** After a failed change: starts deleting what earlier changes have replaced. False if there is nothing, or a rollback may need it. */
  makeRoom(): Promise<boolean>;
  /** Undefined when it is gone. */
  state(): Promise<NestedState | undefined>;
  /** All of them, those that cannot be had as null; or the one that is named, which may fail. */
  outputs(only?: string): Promise<ValueMap>;
  /** Names of its resources, with what they stand for; without those that are still being made, if so wished. */
  references(only?: 'made'): Promise<ValueMap>;
  /** An attribute of one of its resources. */
  attribute(resource: string, path: readonly Value[]): Promise<Value>;
  /** What its newest template says of its resources, by name; nothing when there is no such stack. */
  definitions(): Promise<ValueMap>;
  /** Does to all that it has what is done to the stack around it, once for each time that it is done there. */
  visit(action: string): Promise<void>;
}

/** Texts that servers are set up with. */
export interface Config {
  readonly name: string;
  readonly group: string;
  /** Text, or a map where it is structured. */
  readonly config: Value;
  readonly inputs: Value;
  readonly outputs: Value;
  readonly options: Value;
}

export interface Configs {
  find(id: string): Promise<Config | undefined>;
  /** Under the resource's own id. */
  ensure(config: Config): Promise<void>;
  remove(): Promise<void>;
}

export interface NewDeployment {
  readonly serverId: string;
  readonly transport: string;
  readonly inputs: ValueMap;
  readonly config: Config;
}

/** The one that a resource is: what a guest is to carry out, and what it has said of it. */
export interface Deployments {
  /** Once for an action, however often it is asked. */
  ensure(deployment: NewDeployment): Promise<void>;
  state(): Promise<
    { readonly status: string; readonly reason: string; readonly outputs: ValueMap } | undefined
  >;
  remove(): Promise<void>;
}

/** Done, or to be asked again; what it has found out is kept either way. */
export interface Progress {
  readonly done: boolean;
  readonly physicalId?: string;
  readonly data?: ValueMap;
  readonly progress?: ValueMap;
  /** Properties that others have changed. */
  readonly drift?: ValueMap;
  /** Becomes the resource's `undo`. */
  readonly undo?: ValueMap;
  readonly expiry?: Expiry;
}

/** Something that is needed only to restore data, and is deleted when that is no longer possible. */
export interface Expiry extends Pick<ServiceRequest, 'service' | 'path'> {
  /** It is deleted only if it still has this name: renaming it keeps it. */
  readonly name?: string;
}

export const done = (more: Omit<Progress, 'done'> = {}): Progress => ({ done: true, ...more });
export const waiting = (more: Omit<Progress, 'done'> = {}): Progress => ({ done: false, ...more });

export type Act = (thing: Resource) => Promise<Progress>;

/** User data that is destroyed together with a resource. Plans warn about every change that deletes or overwrites it. */
export interface HeldData {
  /** A noun phrase such as "the contents of the volume"; undefined if a resource with these properties holds no data. */
  what(properties: ValueMap): string | undefined;
  /** Its `remove` keeps the resource restorable when an update removes it. */
  readonly isRestorable?: true;
  /** Whether a replacement with the properties `after` takes the data over. */
  isTakenOver?(before: ValueMap, after: ValueMap): boolean;
  /** The data that a change in place overwrites, if any. */
  overwritten?(before: ValueMap, after: ValueMap, changed: readonly string[]): string | undefined;
}

/** What readers do not get of a resource. */
export interface SecretParts {
  attribute?(name: string): boolean;
  readonly reference?: true;
  /** The key of a generated secret in its data, which is then masked wherever a template has put it. */
  readonly data?: string;
}

export interface ResourceType {
  readonly name: string;
  readonly properties: Schema;
  /** Required of every type whose deletion destroys user data. */
  readonly holds?: HeldData;
  /** Attributes, each with a sentence. */
  readonly attributes: Readonly<Record<string, string>>;
  /** Required of every type that gives out a secret without asking a service, which would check the caller's token. */
  readonly secret?: SecretParts;
  /** Its attributes repeat its properties, into which a template may have put a secret. */
  readonly showsProperties?: true;
  readonly create: Act;
  /** Changes in place what `before` and `properties` differ in. */
  readonly update?: Act;
  readonly remove: Act;
  /** Before a replaced resource is used again: takes back what its replacement took from it. Runs before `update`. */
  readonly reclaim?: Act;
  /** It only connects other resources, and `create` restores it. An `exclusive` link keeps its target from being linked elsewhere. */
  readonly link?: 'shared' | 'exclusive';
  /** Properties that a failed update with this progress has certainly not changed. */
  untouched?(progress: ValueMap): readonly string[];
  /** Why this change in place is refused, if it is. */
  forbids?(before: ValueMap, after: ValueMap): string | undefined;
  readonly suspend?: Act;
  readonly resume?: Act;
  /** Fails when the resource is not as it should be. Only a failure of kind `missing` or with the code `resource-in-error` justifies replacing it. */
  readonly check?: Act;
  /** Properties that others have changed, as they are now; of those alone that `update` can change back. */
  drift?(thing: Resource): Promise<ValueMap>;
  /** Keeps its data, and says under `kept` where; `isLast` when it goes after that. */
  snapshot?(thing: Resource, isLast?: boolean): Promise<Progress>;
  /** Its properties with what was kept of it in a snapshot. */
  readonly restored?: {
    /** By a new one, rather than in place. */
    readonly replaces?: true;
    properties(properties: ValueMap, kept: ValueMap): ValueMap;
  };
  /** Every change of the stack makes a new one. */
  readonly isRenewed?: true;
  /** Of a stack within another: does an action to all that it has. */
  visit?(thing: Resource, action: string): Promise<Progress>;
  /** Of a stack within: what it will be, as far as properties say. */
  within?(properties: ValueMap): NestedStack;
  /** The same after an update of one that exists, where that depends on more than properties. */
  withinAfter?(thing: Resource): Promise<NestedStack>;
  /** Fails when what it names is wrong, before anything is made. */
  examine?(properties: ValueMap, region: string): void;
  /** Pays, within a job, for what its acts will build from these properties: the members of a group. */
  afford?(properties: ValueMap): void;
  /** Takes over what is there; where it does not say how, looking at it is enough. */
  readonly adopt?: Act;
  /** What `update_policy` may say of it; the thing has it as `policy`. */
  readonly policies?: Schema;
  /** False where it can only be made: nobody else has what it is. */
  readonly adopts?: false;
  /** Whether this change needs a new resource though its property can change in place, as policies say. */
  replaces?(property: string, before: ValueMap, after: ValueMap): boolean;
  /** Whether this change needs a new resource for what the configurations say that its properties name. */
  renews?(before: ValueMap, after: ValueMap, find: Configs['find']): Promise<boolean>;
  /** What `get_resource` stands for; the physical id unless said. */
  reference?(thing: Resource): Value;
  /** An update in place can change its reference. */
  readonly isReferenceMutable?: boolean;
  /** `path` is what will be selected of the answer. */
  attribute?(thing: Resource, name: string, path: readonly Value[]): Promise<Value>;
  /** Attributes that are not named above are asked for, too. */
  readonly anyAttribute?: true;
  /** It takes whatever it is given. */
  readonly anyProperty?: true;
  /** What the service shows of it. */
  show?(thing: Resource): Promise<ValueMap | undefined>;
  /** Its signals are a guest's word on its deployment. */
  readonly isDeployment?: true;
  /** Its signals change the size of a group. */
  readonly isScaling?: true;
  /** Of a group or policy with other property names: its properties as those of `OS::Heat::AutoScalingGroup` or `OS::Heat::ScalingPolicy`. */
  asScaling?(properties: ValueMap, data: ValueMap): ValueMap;
  /** Data of the type after a signal, or a refusal. */
  signal?(data: ValueMap, details: Value): { readonly data: ValueMap; readonly reason: string };
  /** Why these properties, right each by itself, do not go together. */
  refuses?(properties: ValueMap): string | undefined;
}
