/** The generated pages are up to date. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderSettingsReference } from '#common';
import { operatorSettings } from '#server/operator-settings';
import { settingsSections } from '#server/settings';
import { program } from '../../cli/program.ts';
import { renderCommands } from '../coverage/commands.ts';
import { renderMetrics } from '../coverage/metrics.ts';
import { renderPermissions } from '../coverage/permissions.ts';
import { renderCoverage } from '../coverage/render.ts';
import { root } from './sources.ts';

const page = (name: string) => fs.readFileSync(join(root, 'docs', name), 'utf8');

test('docs/api-coverage.md is up to date', () =>
  expect(page('api-coverage.md')).toBe(renderCoverage()));
test('docs/commands.md is up to date', () =>
  expect(page('commands.md')).toBe(renderCommands(program())));
test('docs/metrics.md is up to date', () => expect(page('metrics.md')).toBe(renderMetrics()));
test('docs/user/permissions.md is up to date', () =>
  expect(page('user/permissions.md')).toBe(renderPermissions()));
test('docs/settings.md is up to date', () =>
  expect(page('settings.md')).toBe(renderSettingsReference(settingsSections, operatorSettings)));
