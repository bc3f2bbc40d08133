/** The settings file of a storage node or an API node, which `pileus run` reads. */
import { dirname, resolve } from 'node:path';
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { readYamlFile } from '#common/documents/yaml-file';
import { type Settings, settingsOf } from '../settings.ts';
import { migrateSettings } from '../settings-migration.ts';

const Port = Type.Integer({ minimum: 1, maximum: 65_535 });

const NodeConfig = Type.Object(
  {
    clusterId: Type.String({ minLength: 8, maxLength: 64 }),
    /** This process's name, as in its certificate. */
    name: Type.String({ pattern: '^[a-z0-9-]{1,63}$' }),
    /** Data folder of this process. Relative paths start at the file's own folder. */
    data: Type.String(),
    /** The ring file, and the folder with `salt`, `authority.pem`, `NAME.pem` and `NAME.key`. */
    ring: Type.Optional(Type.String()),
    secrets: Type.String(),
    host: Type.String(),
    /** For a storage node, the port of the node protocol. For an API node, the port base. */
    port: Port,
    /** The ring IDs of this process's devices. */
    devices: Type.Array(Type.Integer({ minimum: 0, maximum: 65_534 })),
    /** The controller's cluster port, from which the node receives the cluster map. */
    controller: Type.Optional(Type.Object({ host: Type.String(), port: Port })),
    /** The storage nodes, until a cluster map is received. */
    nodes: Type.Optional(
      Type.Array(
        Type.Object({
          name: Type.String(),
          host: Type.String(),
          port: Port,
          /** The node's unix socket, if it may run on this machine. */
          socket: Type.Optional(Type.String()),
          devices: Type.Array(Type.Integer()),
        }),
      ),
    ),
    settings: Type.Optional(Type.Unknown()),
  },
  { additionalProperties: false },
);

type Written = Static<typeof NodeConfig>;

export interface NodeConfig extends Omit<Written, 'settings' | 'nodes'> {
  readonly nodes: NonNullable<Written['nodes']>;
  readonly settings: Settings;
}

export function readNodeConfig(path: string): NodeConfig {
  return readYamlFile(path, { code: 'bad-settings', read: (document) => configIn(document, path) });
}

export function checkConfig<S extends TSchema>(
  schema: S,
  document: unknown,
  path: string,
): Static<S> {
  if (Value.Check(schema, document)) return document;
  const [first] = Value.Errors(schema, document);
  const message = `${path}: ${first?.instancePath || 'the document'} ${first?.message ?? 'is wrong'}`;
  throw new Failure('invalid', 'bad-settings', message);
}

function configIn(input: unknown, path: string): NodeConfig {
  const document = checkConfig(NodeConfig, input, path);
  const at = (relative: string) => resolve(dirname(path), relative);
  return {
    ...document,
    data: at(document.data),
    ...(document.ring === undefined ? {} : { ring: at(document.ring) }),
    secrets: at(document.secrets),
    nodes: (document.nodes ?? []).map((node) =>
      node.socket === undefined ? node : { ...node, socket: at(node.socket) },
    ),
    settings: settingsOf(migrateSettings(document.settings)),
  };
}
