/** The fields of the APIs' resources that `pileus server` reads. */
import Type, { type Static } from 'typebox';

const text = Type.String();
const textOrNull = Type.Union([text, Type.Null()]);
export const identified = Type.Object({ id: text });

export const token = Type.Object({
  user: Type.Object({ id: text, name: text, domain: Type.Object({ id: text }) }),
  project: Type.Object({ id: text, name: text }),
  roles: Type.Array(Type.Object({ name: text })),
  catalog: Type.Array(
    Type.Object({
      type: text,
      endpoints: Type.Array(Type.Object({ interface: text, region: textOrNull, url: text })),
    }),
  ),
});

export const server = Type.Object({
  id: text,
  name: text,
  status: text,
  created: text,
  key_name: textOrNull,
  metadata: Type.Record(text, text),
  image: Type.Union([identified, Type.Literal('')]),
  flavor: Type.Object({ original_name: text }),
  addresses: Type.Record(text, Type.Array(Type.Object({ addr: text, 'OS-EXT-IPS:type': text }))),
  fault: Type.Optional(Type.Object({ message: text })),
  'OS-EXT-STS:task_state': textOrNull,
  'os-extended-volumes:volumes_attached': Type.Array(
    Type.Object({ id: text, delete_on_termination: Type.Boolean() }),
  ),
});
export type Server = Static<typeof server>;

export const image = Type.Object({
  id: text,
  name: textOrNull,
  status: text,
  owner: textOrNull,
  visibility: text,
  created_at: text,
  disk_format: textOrNull,
  size: Type.Union([Type.Number(), Type.Null()]),
  virtual_size: Type.Union([Type.Number(), Type.Null()]),
  min_disk: Type.Number(),
  min_ram: Type.Number(),
  os_admin_user: Type.Optional(text),
  os_distro: Type.Optional(text),
  pileus_source: Type.Optional(text),
});
export type Image = Static<typeof image>;

export const flavor = Type.Object({
  id: text,
  name: text,
  ram: Type.Number(),
  disk: Type.Number(),
  extra_specs: Type.Optional(Type.Record(text, text)),
});
export type Flavor = Static<typeof flavor>;

export const volume = Type.Object({
  id: text,
  name: textOrNull,
  description: textOrNull,
  status: text,
  size: Type.Number(),
});

export const network = Type.Object({
  id: text,
  name: text,
  project_id: text,
});

export const port = Type.Object({ id: text, device_id: text });
export const floatingIp = Type.Object({ id: text, description: text, port_id: textOrNull });
export const securityGroup = Type.Object({ id: text, name: text, description: text });
export const router = Type.Object({
  external_gateway_info: Type.Union([Type.Object({ network_id: text }), Type.Null()]),
});

/** The description of what is deleted with a server. */
export const createdFor = (serverId: string): string => `Created for server ${serverId}`;
