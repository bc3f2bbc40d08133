/** Settings from variables: `PILEUS_S3_BASE_DOMAINS` sets `s3.baseDomains`. */

import { Failure } from '#common/failure';
import { isBadInput } from '#common/input/bad-input';
import { parseTyped, type SettingsDeclaration, suggest, variableOf } from '#common/settings';
import { readVariable } from '#common/system/environment';

type Sections = Readonly<Record<string, SettingsDeclaration>>;
type Environment = NodeJS.ProcessEnv;

/** The variables that are not settings. */
const others = [
  ...['DATA', 'HOST', 'PORT_BASE', 'ONLY', 'REPLICAS', 'USER', 'TRACE', 'INSTALLS', 'EVERY_START'],
  ...['ACCESS_KEY', 'SECRET_KEY', 'ADMIN_USER', 'ADMIN_PASSWORD', 'BUCKETS', 'IMAGE_MIRROR'],
  ...['MIGRATE_FROM', 'MIGRATE_ACCESS_KEY', 'MIGRATE_SECRET_KEY', 'MIGRATE_ROOT_ACCESS'],
  ...['TENANTS_FILE', 'TENANTS_CONFIRM', 'VERBOSE'],
  ...['BUNDLE', 'CACHE', 'COMMAND', 'IMAGE', 'LAUNCH', 'LAUNCHER', 'LEASE', 'RESTARTS'],
  'SUPERVISOR',
].map((name) => `PILEUS_${name}`);

/**
 * The variables of the tests, and those that Kubernetes sets for a service whose name begins with
 * `pileus`.
 */
const foreign = /^PILEUS_(TEST_|(\w+_)?(SERVICE_(HOST|PORT)|PORT_\d))/;

function* variablesOf(sections: Sections) {
  for (const [section, declaration] of Object.entries(sections))
    for (const [name, setting] of Object.entries(declaration))
      yield { section, name, setting, variable: variableOf(section, name) };
}

/** A settings document with the values that the environment has. */
export function settingsIn(env: Environment, sections: Sections, doubts: string[]): object {
  const document: Record<string, object> = {};
  for (const { section, name, setting, variable } of variablesOf(sections)) {
    const text = readVariable(env, variable);
    if (text === undefined || isServiceLink(text)) continue;
    try {
      const value = parseTyped(name, setting, text, (cause) =>
        doubts.push(`${variable}: ${cause}`),
      );
      document[section] = { ...document[section], [name]: value };
    } catch (error) {
      if (!isBadInput(error)) throw error;
      throw new Failure('invalid', 'bad-settings', `${variable} is wrong: ${error.message}`);
    }
  }
  return document;
}

const isServiceLink = (text = ''): boolean => text.startsWith('tcp://');

/** A line for each variable that looks like ours and has no effect. */
export function unknownVariables(env: Environment, sections: Sections): string[] {
  const known = [...others, ...[...variablesOf(sections)].map(({ variable }) => variable)];
  const isKnown = (name: string) =>
    [name, name.replace(/_FILE$/, '')].some((one) => known.includes(one));
  return Object.keys(env)
    .filter((name) => /^PILEUS_/i.test(name) && !isKnown(name))
    .filter((name) => !foreign.test(name) && !isServiceLink(env[name]))
    .map((name) => `The variable ${name} is unknown and has no effect${suggest(name, known)}.`);
}
