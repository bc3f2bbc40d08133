/** Software config types: scripts, structured configs, cloud-config and multipart MIME. */
import { stringify } from 'yaml';
import type { Job } from '../../jobs/job.ts';
import { limitExceeded, spendOn } from '../../template/meter.ts';
import { at, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { numeralTag } from '../../template/yaml.ts';
import { resourceNotFoundFailure } from '../entity.ts';
import { anything, boolean, list, mandatory, map, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { mime, mimePart, splitMultipart } from './mime.ts';

const types = ['String', 'Number', 'CommaDelimitedList', 'Json', 'Boolean'];
const input = map({
  default: anything(),
  description: text(),
  name: text(mandatory),
  replace_on_change: boolean({ default: false }),
  type: oneOf(types, { default: 'String' }),
});
const output = map({
  description: text(),
  error_output: boolean({ default: false }),
  name: text(mandatory),
  type: oneOf(types, { default: 'String' }),
});
const common = { inputs: list(input), options: map(), outputs: list(output) };
const group = text({ default: 'Heat::Ungrouped' });

function configType(
  declared: Pick<ResourceType, 'name' | 'properties'>,
  configFrom: (resource: Resource) => Value | Promise<Value>,
  otherwise = 'Heat::Ungrouped',
): ResourceType {
  return {
    ...declared,
    attributes: { config: 'The config value of the software config.' },
    secret: { attribute: () => true },
    create: async (resource) => {
      const { properties } = resource;
      await resource.configs.ensure({
        name: resource.physicalName,
        group: textOf(at(properties, 'group') ?? otherwise),
        config: await configFrom(resource),
        inputs: at(properties, 'inputs') ?? [],
        outputs: at(properties, 'outputs') ?? [],
        options: at(properties, 'options') ?? {},
      });
      return done({ physicalId: resource.physicalId ?? resource.id });
    },
    check: async (resource) => {
      if ((await resource.configs.find(resource.physicalId ?? resource.id)) !== undefined)
        return done();
      throw resourceNotFoundFailure('software config');
    },
    remove: async (resource) => {
      await resource.configs.remove();
      return done();
    },
    attribute: async (resource) =>
      (await resource.configs.find(resource.physicalId ?? resource.id))?.config ?? null,
  };
}

export const softwareConfig = configType(
  { name: 'OS::Heat::SoftwareConfig', properties: { config: text(), group, ...common } },
  ({ properties }) => textOf(at(properties, 'config') ?? ''),
);

export const structuredConfig = configType(
  { name: 'OS::Heat::StructuredConfig', properties: { config: map(), group, ...common } },
  ({ properties }) => at(properties, 'config') ?? {},
);

const actions = ['CREATE', 'UPDATE', 'DELETE', 'SUSPEND', 'RESUME'];

export const softwareComponent = configType(
  {
    name: 'OS::Heat::SoftwareComponent',
    properties: {
      configs: list(
        map({
          actions: list(oneOf(actions), { default: ['CREATE', 'UPDATE'] }),
          config: text(),
          tool: text(mandatory),
        }),
        mandatory,
      ),
      ...common,
    },
  },
  ({ properties }) => ({ configs: at(properties, 'configs') ?? [] }),
  'component',
);

/** Writing a value as YAML costs about ten budget units. */
export const cloudConfigJob: Job<Value, string> = {
  name: 'cloud-config',
  run: (config) => {
    spendOn(config, 10);
    const options = { lineWidth: 0, version: '1.1' as const, customTags: [numeralTag] };
    return spendOn(`#cloud-config\n${stringify(config, options)}`);
  },
};

export const cloudConfig = configType(
  { name: 'OS::Heat::CloudConfig', properties: { cloud_config: map() } },
  (resource) => resource.compute(cloudConfigJob, at(resource.properties, 'cloud_config') ?? {}),
);

const part = map({
  config: text(mandatory),
  filename: text(),
  subtype: text(),
  type: oneOf(['text', 'multipart'], { default: 'text' }),
});

const multipartLengthMax = 4 * 2 ** 20;

/** Charged for each part, which also bounds how many are read. */
const partLength = 1_024;

export const multipartMime = configType(
  { name: 'OS::Heat::MultipartMime', properties: { group, parts: list(part, { default: [] }) } },
  async (resource) => {
    const declared = at(resource.properties, 'parts');
    const parts = mapsIn(declared);
    const texts: string[][] = [];
    let length = 0;
    for (const one of parts) {
      const configOrId = textOf(one.config ?? '');
      const config = textOf((await resource.configs.find(configOrId))?.config ?? configOrId);
      length += config.length + partLength;
      if (length > multipartLengthMax)
        throw limitExceeded(
          `The MIME parts have more than ${multipartLengthMax} characters in total. Shorten them.`,
        );
      texts.push(partsOf(config, one));
    }
    return mime(texts.flat());
  },
);

const partsOf = (config: string, { type, subtype, filename }: ValueMap): string[] =>
  type === 'multipart' ? splitMultipart(config) : [mimePart(config, subtype ?? 'plain', filename)];
