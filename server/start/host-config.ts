/** The settings file that `pileus host add` writes and `pileus run compute` reads. */
import { dirname, resolve } from 'node:path';
import { type Static, Type } from 'typebox';
import { parseSettings } from '#common';
import { readYamlFile } from '#common/documents/yaml-file';
import { type Settings, settingsSections } from '../settings.ts';
import { migrateSettings } from '../settings-migration.ts';
import { checkConfig } from './node-config.ts';

const HostConfig = Type.Object(
  {
    clusterId: Type.String({ minLength: 8, maxLength: 64 }),
    name: Type.String({ pattern: '^[a-z0-9-]{1,63}$' }),
    /** The controller's cluster port. */
    controller: Type.Object({
      host: Type.String(),
      port: Type.Integer({ minimum: 1, maximum: 65_535 }),
    }),
    /** The gateway's socket, if it is on this machine. Guests' disks then bypass TLS. */
    gateway: Type.Optional(Type.String()),
    /** Relative paths start at the file's own folder. */
    data: Type.String(),
    /** Holds `authority.pem`, `host.pem` and `host.key`. */
    secrets: Type.String(),
    /** The host's tunnel address with its prefix length, and the bridge to the other hosts. */
    tunnel: Type.Object({
      address: Type.String({ pattern: '^[0-9.]+/[0-9]+$' }),
      bridge: Type.String({ pattern: '^[a-z0-9-]{1,15}$' }),
    }),
    settings: Type.Optional(Type.Unknown()),
  },
  { additionalProperties: false },
);

export interface HostConfig extends Omit<Static<typeof HostConfig>, 'settings'> {
  readonly settings: Settings;
}

export function readHostConfig(path: string): HostConfig {
  return readYamlFile(path, { code: 'bad-settings', read: (document) => configIn(document, path) });
}

function configIn(input: unknown, path: string): HostConfig {
  const document = checkConfig(HostConfig, input, path);
  const at = (relative: string) => resolve(dirname(path), relative);
  return {
    ...document,
    data: at(document.data),
    secrets: at(document.secrets),
    settings: parseSettings(settingsSections, migrateSettings(document.settings ?? {})),
  };
}
