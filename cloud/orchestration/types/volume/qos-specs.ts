/** QoS specs of volumes, and their association with volume types. */
import { at, isList, isMap, textListIn, textMapIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { checkExists, idOf, removeAt, resourceNotFoundFailure } from '../entity.ts';
import { inPlace, list, lookupProperty, mandatory, map, text } from '../schema.ts';
import { done, type Resource, type ResourceAction, type ResourceType, waiting } from '../type.ts';

const service = 'volume';
const pathOf = (id: Value | undefined) => `/qos-specs/${encodeURIComponent(textOf(id ?? ''))}`;

async function show(resource: Resource): Promise<ValueMap | undefined> {
  const answer = await resource.get(service, pathOf(resource.physicalId));
  return isMap(answer?.qos_specs) ? answer.qos_specs : undefined;
}

export const qosSpecs: ResourceType = {
  name: 'OS::Cinder::QoSSpecs',
  properties: { name: text(), specs: map(undefined, { ...mandatory, ...inPlace }) },
  attributes: {},
  show,
  create: async (resource) => {
    const name = resource.properties.name || resource.physicalName;
    const body = { qos_specs: { ...textMapIn(resource.properties.specs), name } };
    const answer = await resource.request({ service, method: 'POST', path: '/qos-specs', body });
    return done({ physicalId: idOf(answer, 'qos_specs') });
  },
  update: async (resource) => {
    const path = pathOf(resource.physicalId);
    const specs = textMapIn(resource.properties.specs);
    const body = { qos_specs: { consumer: 'back-end', ...specs } };
    await resource.put(service, path, body);
    const keys = Object.keys(textMapIn((await show(resource))?.specs)).filter(
      (key) => at(specs, key) === undefined,
    );
    if (keys.length > 0) await resource.put(service, `${path}/delete_keys`, { keys });
    return done();
  },
  remove: removeAt(service, (id) => `${pathOf(id)}?force=true`),
  check: checkExists('QoS spec', show),
};

const getBelow = (resource: Resource, below: string) =>
  resource.get(service, `${pathOf(resource.properties.qos_specs)}/${below}`);

async function associated(resource: Resource): Promise<string[]> {
  const all = (await getBelow(resource, 'associations'))?.qos_associations;
  return isList(all) ? all.filter(isMap).map(({ id = '' }) => textOf(id)) : [];
}

async function disassociate(resource: Resource, types: readonly string[]): Promise<void> {
  const present = await associated(resource);
  const others = resource
    .othersWith(resource.physicalId ?? '')
    .filter(({ isDeleting }) => !isDeleting);
  const retained = others.flatMap(({ data }) => textListIn(data.types));
  for (const id of types.filter((one) => present.includes(one) && !retained.includes(one)))
    await getBelow(resource, `disassociate?vol_type_id=${id}`);
}

/** A volume type has at most one QoS spec, so a replacement takes its predecessor's types. */
const associate: ResourceAction = async (resource) => {
  const [desired, known] = [
    textListIn(resource.properties.volume_types),
    textListIn(resource.data.types),
  ];
  if (resource.physicalId === undefined || desired.some((id) => !known.includes(id))) {
    const physicalId = `${textOf(resource.properties.qos_specs ?? '')}:volume_types`;
    return waiting({ physicalId, data: { types: [...new Set([...known, ...desired])] } });
  }
  const present = await associated(resource);
  for (const id of desired.filter((one) => !present.includes(one))) {
    const type = await resource.get(service, `/types/${id}`);
    const other = isMap(type?.volume_type) ? type.volume_type.qos_specs_id : undefined;
    const path = `${pathOf(other)}/disassociate?vol_type_id=${id}`;
    if (other && resource.predecessors.length > 0) await resource.get(service, path);
    if ((await getBelow(resource, `associate?vol_type_id=${id}`)) === undefined)
      throw resourceNotFoundFailure('QoS spec');
  }
  const dropped = known.filter((id) => !desired.includes(id));
  await disassociate(resource, dropped);
  return done({ data: { types: desired } });
};

export const qosAssociation: ResourceType = {
  name: 'OS::Cinder::QoSAssociation',
  link: 'shared',
  properties: {
    qos_specs: lookupProperty('cinder.qos_specs', mandatory),
    volume_types: list(lookupProperty('cinder.vtype'), { ...mandatory, ...inPlace }),
  },
  attributes: {},
  create: associate,
  update: associate,
  remove: async (resource) => {
    if (resource.physicalId !== undefined)
      await disassociate(
        resource,
        textListIn(resource.data.types ?? resource.properties.volume_types),
      );
    return done();
  },
};
