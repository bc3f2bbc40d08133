/** Parses Keystone's `ldap` options: strings, comma-separated lists and booleans. */
import type { Config } from '../resources/projects/domain-config-options.ts';

export class Options {
  private readonly values: Readonly<Record<string, unknown>>;

  constructor(config: Config, defaults: Config) {
    this.values = { ...defaults.ldap, ...config.ldap };
  }

  text(name: string): string {
    const value = this.values[name];
    return value === undefined || value === null ? '' : String(value);
  }

  flag(name: string): boolean {
    return /^(true|1|yes|on)$/i.test(this.text(name));
  }

  list(name: string): string[] {
    const words = this.text(name).split(',');
    return words.map((word) => word.trim()).filter((word) => word !== '');
  }
}
