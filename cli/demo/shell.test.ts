import { tmpdir } from 'node:os';
import { afterEach, expect, test, vi } from 'vitest';
import { Shell } from './shell.ts';

afterEach(() => vi.unstubAllEnvs());

test('the demo does not act on the cloud whose openrc the user has sourced', async () => {
  for (const name of ['OS_AUTH_URL', 'OS_PASSWORD', 'AWS_ENDPOINT_URL', 'PILEUS_DATA'])
    vi.stubEnv(name, 'of the user');
  const shell = new Shell({ folder: tmpdir(), say: () => undefined });
  shell.variables.OS_CLOUD = 'demo';
  expect(await shell.line("env | grep -E '^(OS_|AWS_|PILEUS_DATA)'")).toBe('OS_CLOUD=demo');
});
