/** A team's stack, with secrets in every field that stores values. */
import { until } from '#common/testing/until';
import type { Call, Ids, Json, SweepResponse } from './calls.ts';

/** Sent only as a secret, so it must not appear in a reader's response, a log or a page. */
export const plantedSecret = 'planted-91c4';

const heat = (type: string, properties: Json = {}) => ({ type: `OS::Heat::${type}`, properties });

function templateOf(word: string): Json {
  const secrets = [{ get_param: 'password' }, { get_attr: ['grow', 'alarm_url'] }];
  const copy = heat('Value', { value: secrets });
  return {
    heat_template_version: '2021-04-16',
    parameters: { password: { type: 'string', hidden: true } },
    resources: {
      pool: heat('AutoScalingGroup', { min_size: 0, max_size: 1, resource: heat('None') }),
      grow: heat('ScalingPolicy', {
        adjustment_type: 'exact_capacity',
        scaling_adjustment: 0,
        auto_scaling_group_id: { get_resource: 'pool' },
      }),
      script: heat('CloudConfig', { cloud_config: { secrets } }),
      [`${word}-copy`]: { ...copy, metadata: { secrets } },
      group: heat('ResourceGroup', { resource_def: copy }),
    },
    outputs: { [`${word}-output`]: { value: secrets } },
  };
}

/** Returns ids by the names of the parameters in orchestration's paths. */
export async function stackOf(
  world: { make(call: Call): Promise<SweepResponse> },
  { word, token, ids }: { readonly word: string; readonly token: string; readonly ids: Ids },
): Promise<Ids> {
  const request = async (method: string, below: string, body?: Json) => {
    const path = `/orchestration/v1/${ids.projects}${below}`;
    return (await world.make({ method, path, token, body })).json;
  };
  const name = `${word}-stack`;
  const environment = { parameter_defaults: { password: plantedSecret } };
  const created = await request('POST', '/stacks', {
    stack_name: name,
    template: templateOf(word),
    environment,
  });
  const id = String((created.stack as Json).id);
  const own = `/stacks/${name}/${id}`;
  const settled = async () => {
    const stack = await until(
      async () => (await request('GET', own)).stack as Json,
      ({ stack_status }) => /(COMPLETE|FAILED)$/.test(String(stack_status)),
    );
    if (String(stack.stack_status).endsWith('FAILED')) throw new Error(JSON.stringify(stack));
    return stack;
  };
  await settled();
  const snapshot = await request('POST', `${own}/snapshots`, {});
  const url = JSON.stringify((await settled()).outputs);
  const script = (await request('GET', `${own}/resources/script`)).resource as Json;
  const [event] = (await request('GET', `${own}/resources/${word}-copy/events`)).events as Json[];
  const config = String(script.physical_resource_id);
  const { software_deployment: deployment } = await request('POST', '/software_deployments', {
    config_id: config,
    server_id: ids.servers,
    input_values: { password: plantedSecret },
  });
  return {
    ':stack_name': name,
    ':stack_id': id,
    ':snapshot_id': String(snapshot.id),
    ':resource_name': `${word}-copy`,
    ':output_key': `${word}-output`,
    ':event_id': String(event?.id),
    ':deployment_id': String((deployment as Json).id),
    ':config_id': config,
    configs: config,
    signal: /signal\.[\w.-]+/.exec(url)?.[0] ?? '',
  };
}
