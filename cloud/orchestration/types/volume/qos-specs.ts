/** QoS specs of volumes, and their association with volume types. */
import { at, isList, isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { gone, idOf } from '../entity.ts';
import { found, inPlace, list, map, needed, text } from '../schema.ts';
import { type Act, done, type Resource, type ResourceType, waiting } from '../type.ts';

const service = 'volume';
const pathOf = (id: Value | undefined) => `/qos-specs/${encodeURIComponent(textOf(id ?? ''))}`;

const specsOf = ({ specs }: ValueMap): Record<string, string> =>
  Object.fromEntries(
    Object.entries(isMap(specs) ? specs : {}).map(([key, value]) => [key, textOf(value)]),
  );

async function show(thing: Resource): Promise<ValueMap | undefined> {
  const answer = await thing.ask({ service, method: 'GET', path: pathOf(thing.physicalId) });
  return isMap(answer?.qos_specs) ? answer.qos_specs : undefined;
}

export const qosSpecs: ResourceType = {
  name: 'OS::Cinder::QoSSpecs',
  properties: { name: text(), specs: map(undefined, { ...needed, ...inPlace }) },
  attributes: {},
  show,
  create: async (thing) => {
    const name = thing.properties.name || thing.physicalName;
    const body = { qos_specs: { ...specsOf(thing.properties), name } };
    const answer = await thing.ask({ service, method: 'POST', path: '/qos-specs', body });
    return done({ physicalId: idOf(answer, 'qos_specs') });
  },
  update: async (thing) => {
    const path = pathOf(thing.physicalId);
    const specs = specsOf(thing.properties);
    const body = { qos_specs: { consumer: 'back-end', ...specs } };
    await thing.ask({ service, method: 'PUT', path, body });
    const keys = Object.keys(specsOf((await show(thing)) ?? {})).filter(
      (key) => at(specs, key) === undefined,
    );
    if (keys.length > 0)
      await thing.ask({ service, method: 'PUT', path: `${path}/delete_keys`, body: { keys } });
    return done();
  },
  remove: async (thing) => {
    if (thing.physicalId !== undefined)
      await thing.ask({
        service,
        method: 'DELETE',
        path: `${pathOf(thing.physicalId)}?force=true`,
      });
    return done();
  },
  check: async (thing) => {
    if ((await show(thing)) === undefined) throw gone('QoS spec');
    return done();
  },
};

const idsIn = (value: Value | undefined): string[] => (isList(value) ? value.map(textOf) : []);

const ask = (thing: Resource, below: string) =>
  thing.ask({ service, method: 'GET', path: `${pathOf(thing.properties.qos_specs)}/${below}` });

async function associated(thing: Resource): Promise<string[]> {
  const all = (await ask(thing, 'associations'))?.qos_associations;
  return isList(all) ? all.filter(isMap).map(({ id = '' }) => textOf(id)) : [];
}

async function disassociate(thing: Resource, types: readonly string[]): Promise<void> {
  const present = await associated(thing);
  const others = thing.othersWith(thing.physicalId ?? '').filter(({ isGoing }) => !isGoing);
  const kept = others.flatMap(({ data }) => idsIn(data.types));
  for (const id of types.filter((one) => present.includes(one) && !kept.includes(one)))
    await ask(thing, `disassociate?vol_type_id=${id}`);
}

/** A volume type has one QoS spec at most, so a replacement takes its types from the association that it replaces. */
const associate: Act = async (thing) => {
  const [wanted, known] = [idsIn(thing.properties.volume_types), idsIn(thing.data.types)];
  if (thing.physicalId === undefined || wanted.some((id) => !known.includes(id))) {
    const physicalId = `${textOf(thing.properties.qos_specs ?? '')}:volume_types`;
    return waiting({ physicalId, data: { types: [...new Set([...known, ...wanted])] } });
  }
  const present = await associated(thing);
  for (const id of wanted.filter((one) => !present.includes(one))) {
    const type = await thing.ask({ service, method: 'GET', path: `/types/${id}` });
    const other = isMap(type?.volume_type) ? type.volume_type.qos_specs_id : undefined;
    const path = `${pathOf(other)}/disassociate?vol_type_id=${id}`;
    if (other && thing.predecessors.length > 0) await thing.ask({ service, method: 'GET', path });
    if ((await ask(thing, `associate?vol_type_id=${id}`)) === undefined) throw gone('QoS spec');
  }
  const dropped = known.filter((id) => !wanted.includes(id));
  await disassociate(thing, dropped);
  return done({ data: { types: wanted } });
};

export const qosAssociation: ResourceType = {
  name: 'OS::Cinder::QoSAssociation',
  link: 'shared',
  properties: {
    qos_specs: found('cinder.qos_specs', needed),
    volume_types: list(found('cinder.vtype'), { ...needed, ...inPlace }),
  },
  attributes: {},
  create: associate,
  update: associate,
  remove: async (thing) => {
    if (thing.physicalId !== undefined)
      await disassociate(thing, idsIn(thing.data.types ?? thing.properties.volume_types));
    return done();
  },
};
