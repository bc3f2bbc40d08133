import { expect, it } from 'vitest';
import { playedTag } from './registry.ts';

it('two hosts of one machine never share a tag, whatever the cluster’s id ends in', () => {
  for (const last of '0123456789abcdef') {
    const tag = `faa14${last}`;
    expect(playedTag(tag, 1)).not.toBe(playedTag(tag, 0));
  }
});
