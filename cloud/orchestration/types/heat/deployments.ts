/** Software deployment types. The guest applies a config and signals the result. */
import { configForAction, noSignal } from '../../deployments/inputs.ts';
import type { Job } from '../../jobs/job.ts';
import { spendOn } from '../../template/meter.ts';
import { at, isEqual, isList, isMap, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { actionFailure, refused } from '../entity.ts';
import { inPlace, list, mandatory, map, oneOf, type Schema, text } from '../schema.ts';
import {
  type Config,
  type Configs,
  done,
  type Progress,
  type Resource,
  type ResourceType,
  waiting,
} from '../type.ts';
import { groupOf } from './stacks.ts';

const actions = ['CREATE', 'UPDATE', 'DELETE', 'SUSPEND', 'RESUME'];
const transports = ['CFN_SIGNAL', 'TEMP_URL_SIGNAL', 'HEAT_SIGNAL', noSignal, 'ZAQAR_SIGNAL'];

const common: Schema = {
  actions: list(oneOf(actions), { ...inPlace, default: ['CREATE', 'UPDATE'] }),
  config: text(inPlace),
  input_values: map(undefined, inPlace),
  name: text(inPlace),
  signal_transport: oneOf(transports, { default: 'CFN_SIGNAL' }),
};

const structured: Schema = {
  ...common,
  input_key: text({ ...inPlace, default: 'get_input' }),
  input_values_validate: oneOf(['LAX', 'STRICT'], { ...inPlace, default: 'LAX' }),
};

const attributes = {
  deploy_status_code: 'Returned status code from the configuration execution.',
  deploy_stderr: 'Captured stderr from the configuration execution.',
  deploy_stdout: 'Captured stdout from the configuration execution.',
};

const nothing: Config = {
  name: '',
  group: 'Heat::Ungrouped',
  config: '',
  inputs: [],
  outputs: [],
  options: {},
};

async function configFor(resource: Resource, action: string): Promise<Config | undefined> {
  const { config: id, name, actions } = resource.properties;
  const stored = id === undefined ? nothing : await resource.configs.find(textOf(id));
  if (stored === undefined)
    throw refused(`Software config ${textOf(id ?? '')} was not found. Correct the config property`);
  if (stored.group !== 'component' && !(isList(actions) && actions.includes(action)))
    return undefined;
  const config = configForAction(stored, action);
  return config && { ...config, name: textOf(name ?? (stored.name || resource.physicalName)) };
}

/** If the deployment covers this action, starts it and waits for the guest's signal. */
async function deploy(
  resource: Resource,
  action: string,
  filled: (config: Config, resource: Resource) => Config | Promise<Config>,
): Promise<Progress> {
  const physicalId = resource.id;
  if (at(resource.progress, 'asked') === undefined) {
    const config = await configFor(resource, action);
    if (config === undefined) return done({ physicalId });
    const {
      server = '',
      input_values: inputs,
      signal_transport: transport = '',
    } = resource.properties;
    await resource.deployments.ensure({
      serverId: textOf(server),
      transport: textOf(transport),
      inputs: isMap(inputs) ? inputs : {},
      config: await filled(config, resource),
    });
    return waiting({ physicalId, progress: { asked: true } });
  }
  const state = await resource.deployments.state();
  if (state?.status === 'FAILED')
    throw actionFailure('deployment-failed', `Deployment to server failed: ${state.reason}`);
  return state === undefined || state.status === 'COMPLETE' ? done({ physicalId }) : waiting();
}

async function remove(resource: Resource, filled: Parameters<typeof deploy>[2]): Promise<Progress> {
  const actions = at(resource.properties, 'actions');
  // A deleted server will never signal.
  const answers =
    resource.physicalId !== undefined && isList(actions) && actions.includes('DELETE')
      ? await resource.get('compute', `/servers/${textOf(at(resource.properties, 'server') ?? '')}`)
      : undefined;
  const last = answers === undefined ? done() : await deploy(resource, 'DELETE', filled);
  if (last.done) await resource.deployments.remove();
  return last;
}

/** An input with `replace_on_change` replaces the deployment when its value changes. */
async function isOtherInput(
  before: ValueMap,
  after: ValueMap,
  find: Configs['find'],
): Promise<boolean> {
  const former = await inputsOf(before, find);
  // A config that is not known yet is absent.
  const next = after.config === undefined ? former : await inputsOf(after, find);
  const [was, is] = [before, after].map((one) => at(one, 'input_values'));
  const chosen = (
    inputValues: Value | undefined,
    input: ValueMap | undefined,
    name: string,
  ): Value => (isMap(inputValues) ? at(inputValues, name) : undefined) ?? input?.default ?? null;
  return [...next].some(([name, input]) => {
    const isKnown = former.has(name) || (isMap(was) && at(was, name) !== undefined);
    return (
      at(input, 'replace_on_change') === true &&
      isKnown &&
      !isEqual(chosen(was, former.get(name), name), chosen(is, input, name))
    );
  });
}

async function inputsOf(
  { config }: ValueMap,
  find: Configs['find'],
): Promise<ReadonlyMap<string, ValueMap>> {
  const inputs = config === undefined ? [] : (await find(textOf(config)))?.inputs;
  const all = mapsIn(inputs);
  return new Map(all.map((input) => [textOf(input.name ?? ''), input]));
}

function deploymentType(
  name: string,
  properties: Schema,
  filled: (config: Config, resource: Resource) => Config | Promise<Config> = (config) => config,
): ResourceType {
  return {
    name,
    attributes,
    anyAttribute: true,
    adopts: false,
    isDeployment: true,
    properties: { ...properties, server: text(mandatory) },
    secret: { attribute: (attribute) => attribute !== 'deploy_status_code' },
    create: (resource) => deploy(resource, 'CREATE', filled),
    update: (resource) => deploy(resource, 'UPDATE', filled),
    renews: isOtherInput,
    suspend: (resource) => deploy(resource, 'SUSPEND', filled),
    resume: (resource) => deploy(resource, 'RESUME', filled),
    remove: (resource) => remove(resource, filled),
    attribute: async (resource, attribute) =>
      at((await resource.deployments.state())?.outputs ?? {}, attribute) ?? null,
  };
}

export const softwareDeployment = deploymentType('OS::Heat::SoftwareDeployment', common);

/** Input values are substituted into the config itself, at each `get_input`. */
export const structuredDeployment = deploymentType(
  'OS::Heat::StructuredDeployment',
  structured,
  async (config, resource) => {
    const { properties } = resource;
    const key = textOf(at(properties, 'input_key') ?? 'get_input');
    const inputValues = at(properties, 'input_values');
    const values: Record<string, Value> = {};
    for (const input of isList(config.inputs) ? config.inputs.filter(isMap) : [])
      values[textOf(at(input, 'name') ?? '')] = at(input, 'default') ?? null;
    Object.assign(values, isMap(inputValues) ? inputValues : {});
    const isStrict = at(properties, 'input_values_validate') === 'STRICT';
    const input = { config: config.config, key, values, isStrict };
    return { ...config, config: await resource.compute(fillJob, input) };
  },
);

/** The result is stored, and sent to the guest at each poll, so it is charged several times. */
export const fillJob: Job<
  { readonly config: Value; readonly key: string; readonly values: ValueMap; isStrict: boolean },
  Value
> = {
  name: 'fill',
  run: ({ config, key, values, isStrict }) =>
    spendOn(filledIn(spendOn(mapIn(config)), key, values, isStrict), 8),
};

/** Earlier releases stored maps as text. */
function mapIn(config: Value): Value {
  if (typeof config !== 'string' || !config.startsWith('{')) return config;
  try {
    return JSON.parse(config) as Value;
  } catch (error) {
    if (error instanceof SyntaxError) return config;
    throw error;
  }
}

function filledIn(value: Value, key: string, values: ValueMap, isStrict: boolean): Value {
  if (isList(value)) return value.map((one) => filledIn(one, key, values, isStrict));
  if (!isMap(value)) return value;
  const [first, ...others] = Object.entries(value);
  if (first !== undefined && others.length === 0 && first[0] === key) {
    const stored = at(values, textOf(first[1]));
    if (stored === undefined && isStrict)
      throw refused(`Input ${textOf(first[1])} has no value. Add it to input_values`);
    return stored ?? null;
  }
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => [name, filledIn(one, key, values, isStrict)]),
  );
}

const several: Readonly<Record<string, string>> = {
  deploy_status_codes: 'deploy_status_code',
  deploy_stderrs: 'deploy_stderr',
  deploy_stdouts: 'deploy_stdout',
};

const groupAttributes = {
  deploy_status_codes:
    'A map of Nova names and returned status code from the configuration execution.',
  deploy_stderrs:
    'A map of Nova names and captured stderrs from the configuration execution to each server.',
  deploy_stdouts:
    'A map of Nova names and captured stdouts from the configuration execution to each server.',
};

const groupType = (name: string, member: ResourceType, properties: Schema): ResourceType =>
  groupOf({
    name,
    attributes: groupAttributes,
    isPaced: true,
    properties: { ...properties, servers: map(undefined, { ...mandatory, ...inPlace }) },
    members: ({ servers, ...rest }) =>
      Object.fromEntries(
        Object.entries(isMap(servers) ? servers : {}).map(([one, server]) => [
          one,
          { type: member.name, properties: { ...rest, server } },
        ]),
      ),
    attributeOf: (attribute) => several[attribute] ?? attribute,
  });

export const softwareDeploymentGroup = groupType(
  'OS::Heat::SoftwareDeploymentGroup',
  softwareDeployment,
  common,
);

export const structuredDeploymentGroup = groupType(
  'OS::Heat::StructuredDeploymentGroup',
  structuredDeployment,
  structured,
);
