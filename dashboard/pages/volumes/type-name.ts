/** The name under which a volume type is shown. */
import { p } from '../../i18n/pages.ts';

/** Cinder's name for the type that every cloud has. */
const builtIn = '__DEFAULT__';

export const typeName = (name: string): string => (name === builtIn ? p.volumes.defaultType : name);
