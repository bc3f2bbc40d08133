/** Configurations on servers: the guest carries them out and says what came of it. */

import { Failure } from '#common';
import { forAction, noSignal } from '../../deployments/inputs.ts';
import type { Job } from '../../jobs/job.ts';
import { spendOn } from '../../template/meter.ts';
import {
  at,
  isEqual,
  isList,
  isMap,
  textOf,
  type Value,
  type ValueMap,
} from '../../template/value.ts';
import { inPlace, list, map, needed, oneOf, type Schema, text } from '../schema.ts';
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

async function configFor(thing: Resource, action: string): Promise<Config | undefined> {
  const { config: id, name, actions: wanted } = thing.properties;
  const found = id === undefined ? nothing : await thing.configs.find(textOf(id));
  if (found === undefined)
    throw new Failure(
      'invalid',
      'stack-validation',
      `Software config ${textOf(id ?? '')} was not found. Correct the config property`,
      {
        worded: true,
      },
    );
  if (found.group !== 'component' && !(isList(wanted) && wanted.includes(action))) return undefined;
  const config = forAction(found, action);
  return config && { ...config, name: textOf(name ?? (found.name || thing.physicalName)) };
}

/** Where the action is one that the deployment is for: asks the guest, and waits for its word. */
async function deploy(
  thing: Resource,
  action: string,
  filled: (config: Config, thing: Resource) => Config | Promise<Config>,
): Promise<Progress> {
  const physicalId = thing.id;
  if (at(thing.progress, 'asked') === undefined) {
    const config = await configFor(thing, action);
    if (config === undefined) return done({ physicalId });
    const {
      server = '',
      input_values: inputs,
      signal_transport: transport = '',
    } = thing.properties;
    await thing.deployments.ensure({
      serverId: textOf(server),
      transport: textOf(transport),
      inputs: isMap(inputs) ? inputs : {},
      config: await filled(config, thing),
    });
    return waiting({ physicalId, progress: { asked: true } });
  }
  const state = await thing.deployments.state();
  if (state?.status === 'FAILED')
    throw new Failure(
      'invalid',
      'deployment-failed',
      `Deployment to server failed: ${state.reason}`,
      {
        worded: true,
      },
    );
  return state === undefined || state.status === 'COMPLETE' ? done({ physicalId }) : waiting();
}

async function remove(thing: Resource, filled: Parameters<typeof deploy>[2]): Promise<Progress> {
  const wanted = at(thing.properties, 'actions');
  // A server that has gone will not answer any more.
  const answers =
    thing.physicalId !== undefined && isList(wanted) && wanted.includes('DELETE')
      ? await thing.ask({
          service: 'compute',
          method: 'GET',
          path: `/servers/${textOf(at(thing.properties, 'server') ?? '')}`,
        })
      : undefined;
  const last = answers === undefined ? done() : await deploy(thing, 'DELETE', filled);
  if (last.done) await thing.deployments.remove();
  return last;
}

/** An input may be declared so that another value of it makes a new deployment. */
async function isOtherInput(
  before: ValueMap,
  after: ValueMap,
  find: Configs['find'],
): Promise<boolean> {
  const former = await inputsOf(before, find);
  // What is not known yet is not there.
  const next = after.config === undefined ? former : await inputsOf(after, find);
  const [was, is] = [before, after].map((one) => at(one, 'input_values'));
  const chosen = (given: Value | undefined, input: ValueMap | undefined, name: string): Value =>
    (isMap(given) ? at(given, name) : undefined) ?? input?.default ?? null;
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
  const all = isList(inputs) ? inputs.filter(isMap) : [];
  return new Map(all.map((input) => [textOf(input.name ?? ''), input]));
}

function deploymentType(
  name: string,
  properties: Schema,
  filled: (config: Config, thing: Resource) => Config | Promise<Config> = (config) => config,
): ResourceType {
  return {
    name,
    attributes,
    anyAttribute: true,
    adopts: false,
    isDeployment: true,
    properties: { ...properties, server: text(needed) },
    secret: { attribute: (attribute) => attribute !== 'deploy_status_code' },
    create: (thing) => deploy(thing, 'CREATE', filled),
    update: (thing) => deploy(thing, 'UPDATE', filled),
    renews: isOtherInput,
    suspend: (thing) => deploy(thing, 'SUSPEND', filled),
    resume: (thing) => deploy(thing, 'RESUME', filled),
    remove: (thing) => remove(thing, filled),
    attribute: async (thing, attribute) =>
      at((await thing.deployments.state())?.outputs ?? {}, attribute) ?? null,
  };
}

export const softwareDeployment = deploymentType('OS::Heat::SoftwareDeployment', common);

/** Inputs are filled into the configuration itself, wherever it asks for one. */
export const structuredDeployment = deploymentType(
  'OS::Heat::StructuredDeployment',
  structured,
  async (config, thing) => {
    const { properties } = thing;
    const key = textOf(at(properties, 'input_key') ?? 'get_input');
    const given = at(properties, 'input_values');
    const values: Record<string, Value> = {};
    for (const input of isList(config.inputs) ? config.inputs.filter(isMap) : [])
      values[textOf(at(input, 'name') ?? '')] = at(input, 'default') ?? null;
    Object.assign(values, isMap(given) ? given : {});
    const isStrict = at(properties, 'input_values_validate') === 'STRICT';
    const input = { config: config.config, key, values, isStrict };
    return { ...config, config: await thing.compute(fillJob, input) };
  },
);

/** A value is repeated wherever it is asked for. The result is stored, and sent to the guest at each poll, so it counts several times. */
export const fillJob: Job<
  { readonly config: Value; readonly key: string; readonly values: ValueMap; isStrict: boolean },
  Value
> = {
  name: 'fill',
  run: ({ config, key, values, isStrict }) =>
    spendOn(filledIn(spendOn(mapIn(config)), key, values, isStrict), 8),
};

/** Maps were kept as text once. */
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
    const found = at(values, textOf(first[1]));
    if (found === undefined && isStrict)
      throw new Failure(
        'invalid',
        'stack-validation',
        `Input ${textOf(first[1])} has no value. Add it to input_values`,
        {
          worded: true,
        },
      );
    return found ?? null;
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
    properties: { ...properties, servers: map(undefined, { ...needed, ...inPlace }) },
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
