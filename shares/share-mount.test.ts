/** The operator's repair needs the device for itself. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { ShareMount } from './share-mount.ts';

test('a damaged share asks for its device again only when the marker is gone', async () => {
  using state = fs.mkdtempDisposableSync(join(tmpdir(), 'share-mount-'));
  const mount = new ShareMount({ state: state.path, folder: join(state.path, 'v') }, systemClock);
  fs.writeFileSync(join(state.path, 'damaged'), 'the remedy');
  await expect(mount.mount(false)).rejects.toThrow(withCode('no-file-system'));
  fs.rmSync(join(state.path, 'damaged'));
  // It asserts that the device is attached, which this one is not.
  await expect(mount.mount(false)).rejects.toMatchObject({ kind: 'bug' });
});
