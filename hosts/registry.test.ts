import { expect, it } from 'vitest';
import { localHostTag } from './registry.ts';

it('two hosts of one machine never share a tag, whatever the cluster’s id ends in', () => {
  for (const last of '0123456789abcdef') {
    const tag = `faa14${last}`;
    expect(localHostTag(tag, 1)).not.toBe(localHostTag(tag, 0));
  }
});
