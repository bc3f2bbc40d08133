/** A node's writable fields. Errors never quote a value, because it may be a password. */
import Type, { type Static, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { invalid } from '#core/api';
import { uuidPattern } from './core.ts';
import type { NodeRow } from './tables.ts';

export const passwordMask = '******';
export const noExtraFields = { additionalProperties: false } as const;
export const Uuid = Type.String({ pattern: uuidPattern.source });
export const Dictionary = Type.Record(Type.String(), Type.Unknown());
/** The command-line client sends booleans as text. */
export const Flag = Type.Union([Type.Boolean(), Type.Enum(['True', 'False', 'true', 'false'])]);
export const isTrue = (flag: Static<typeof Flag>): boolean => String(flag).toLowerCase() === 'true';

const text = (maxLength: number, pattern?: RegExp) =>
  Type.Optional(Type.String({ maxLength, ...(pattern && { pattern: pattern.source }) }));
const oneOf = (values: readonly string[]) => Type.Optional(Type.Enum([...values]));

/** The first value in each list is the default. */
export const interfaces = {
  bios: ['no-bios'],
  boot: ['ipxe', 'redfish-virtual-media'],
  console: ['no-console'],
  deploy: ['direct'],
  inspect: ['agent'],
  management: ['redfish'],
  network: ['neutron'],
  power: ['redfish'],
  raid: ['no-raid'],
  rescue: ['no-rescue'],
  storage: ['noop'],
  vendor: ['no-vendor'],
} as const;

const DriverInfo = Type.Object(
  {
    redfish_address: text(255, /^(https?:\/\/)?[\w.:[\]-]+(\/(redfish\/v1\/?)?)?$/),
    redfish_system_id: text(255, /^\/redfish\/v1\/[\w./:%+-]+$/),
    redfish_username: text(255, /^[^:]*$/),
    redfish_password: text(255),
    redfish_verify_ca: Type.Optional(Flag),
    redfish_auth_type: oneOf(['auto', 'basic']),
    deploy_iso: text(1024, /^https?:\/\/[^\s@]+$/),
  },
  noExtraFields,
);

export const driverProperties: Readonly<Record<keyof Static<typeof DriverInfo>, string>> = {
  redfish_address: 'URL of the BMC. The default scheme is https. Required.',
  redfish_system_id:
    'Path of the system, such as /redfish/v1/Systems/1. Required if the BMC has several.',
  redfish_username: 'User name at the BMC. Optional.',
  redfish_password: 'Password at the BMC. Optional.',
  redfish_verify_ca:
    "Whether the BMC's certificate is verified against the controller's CA store. Default: true.",
  redfish_auth_type: 'auto or basic. Both select HTTP basic authentication. Optional.',
  deploy_iso: 'URL of an iPXE ISO image. Required for the boot interface redfish-virtual-media.',
};

export const NodeFields = Type.Object(
  {
    ...Object.fromEntries(
      Object.entries(interfaces).map(([name, values]) => [`${name}_interface`, oneOf(values)]),
    ),
    boot_interface: oneOf(interfaces.boot),
    driver: Type.Enum(['redfish']),
    name: text(255, /^[\w.~-]+$/),
    description: text(4096),
    resource_class: text(80, /^.+$/),
    instance_uuid: Type.Optional(Uuid),
    automated_clean: Type.Optional(Flag),
    protected: Type.Optional(Flag),
    protected_reason: text(4096),
    driver_info: DriverInfo,
    properties: Type.Object({
      root_device: Type.Optional(
        Type.Object(
          { name: text(64, /^\/dev\/\w+$/), serial: text(128, /^[\w.:-]+$/) },
          noExtraFields,
        ),
      ),
    }),
    instance_info: Type.Object(
      { image_source: Type.Optional(Uuid), display_name: text(255) },
      noExtraFields,
    ),
    extra: Dictionary,
  },
  noExtraFields,
);
export type NodeFields = Static<typeof NodeFields>;

const documentBytesMax = 65_536;

/** A null value means that the field is not set. */
export function parseFields<S extends TSchema>(
  schema: S,
  defaults: object,
  input: object,
): Static<S> {
  const fields = {
    ...defaults,
    ...Object.fromEntries(Object.entries(input).filter(([, value]) => value !== null)),
  };
  if (JSON.stringify(fields).length > documentBytesMax)
    throw invalid(`The fields exceed ${documentBytesMax} bytes. Shorten extra or properties.`);
  if (Value.Check(schema, fields)) return fields;
  const errors = Value.Errors(schema, fields);
  const error = errors.find(({ keyword }) => keyword === 'additionalProperties') ?? errors[0];
  const names = Object.values(error?.params ?? {})
    .find(Array.isArray)
    ?.join(', ')
    .slice(0, 255);
  const location = error?.instancePath.slice(1, 255) || 'the request';
  throw invalid(
    error?.keyword === 'additionalProperties'
      ? `Unsupported or read-only fields in ${location}: ${names}. Remove them.`
      : `Invalid value for ${location}: it ${error?.message}${error?.keyword === 'enum' ? ` (${names})` : ''}.`,
  );
}

export const fieldsOf = (node: NodeRow): NodeFields => JSON.parse(node.fields_json) as NodeFields;

/** Fields that listings filter by are also stored as columns. */
export const columnsOf = (fields: NodeFields) => ({
  fields_json: JSON.stringify(fields),
  name: fields.name ?? null,
  description: fields.description ?? null,
  resource_class: fields.resource_class ?? null,
  instance_uuid: fields.instance_uuid ?? null,
});
