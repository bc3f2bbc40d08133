/** Derives a server's config from the declared inputs, their values and the signal inputs. */
import { at, isList, isMap, mapsIn, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { Config } from '../types/type.ts';

export interface DeploymentContext {
  readonly id: string;
  readonly serverId: string;
  readonly action: string;
  readonly stack: string;
  readonly resource: string;
  readonly transport: string;
}

export const noSignal = 'NO_SIGNAL';

const deployAction = 'deploy_action';
const stringInput = (name: string, value: Value): ValueMap => ({ name, value, type: 'String' });

export function deriveConfig(
  config: Config,
  inputValues: ValueMap,
  context: DeploymentContext,
): Config {
  const declared = isList(config.inputs) ? config.inputs.filter(isMap) : [];
  const names = new Set(declared.map((input) => textOf(at(input, 'name') ?? '')));
  const undeclared = Object.entries(inputValues).filter(([name]) => !names.has(name));
  return {
    ...config,
    inputs: [
      ...declared.map((input) => ({
        ...input,
        value: at(inputValues, textOf(at(input, 'name') ?? '')) ?? at(input, 'default') ?? null,
      })),
      ...undeclared.map(([name, value]) => stringInput(name, value)),
      stringInput('deploy_server_id', context.serverId),
      stringInput(deployAction, context.action),
      stringInput('deploy_stack_id', context.stack),
      stringInput('deploy_resource_name', context.resource),
      stringInput('deploy_signal_transport', context.transport),
    ],
  };
}

/** Points the signal inputs at `url`, for any transport. The network identifies the server. */
export function withSignalUrl(inputs: Value, url: string): Value {
  const all = mapsIn(inputs);
  const transport = all.find((one) => at(one, 'name') === 'deploy_signal_transport');
  if (transport === undefined || at(transport, 'value') === noSignal) return all;
  const others = all.filter((one) => !/^deploy_signal_(id|verb)$/.test(textOf(one.name ?? '')));
  return [
    ...others,
    stringInput('deploy_signal_id', url),
    stringInput('deploy_signal_verb', 'POST'),
  ];
}

/** Selects a component's config for this action, which any agent can run; undefined if none. */
export function configForAction(config: Config, action: string): Config | undefined {
  if (config.group !== 'component') return config;
  const all = isMap(config.config) ? at(config.config, 'configs') : undefined;
  const part = mapsIn(all).find((one) => {
    const actions = at(one, 'actions');
    return isList(actions) && actions.includes(action);
  });
  if (part === undefined) return undefined;
  return { ...config, group: textOf(part.tool ?? 'script'), config: part.config ?? '' };
}
