/** Writes the generated pages: API coverage, commands, metrics, permissions and settings. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { renderSettingsReference } from '#common';
import { operatorSettings } from '#server/operator-settings';
import { settingsSections } from '#server/settings';
import { program } from '../../cli/program.ts';
import { renderCommands } from './commands.ts';
import { renderMetrics } from './metrics.ts';
import { renderPermissions } from './permissions.ts';
import { renderCoverage } from './render.ts';

const docs = join(import.meta.dirname, '../../docs');
fs.writeFileSync(join(docs, 'api-coverage.md'), renderCoverage());
fs.writeFileSync(join(docs, 'commands.md'), renderCommands(program()));
fs.writeFileSync(join(docs, 'metrics.md'), renderMetrics());
fs.writeFileSync(join(docs, 'user/permissions.md'), renderPermissions());
fs.writeFileSync(
  join(docs, 'settings.md'),
  renderSettingsReference(settingsSections, operatorSettings),
);
