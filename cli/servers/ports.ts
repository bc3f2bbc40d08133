/** The values of `--port`. */
import { badInput } from '#common/input/bad-input';
import { parseInteger } from '#common/input/numbers';

export interface PortRange {
  readonly protocol: string;
  readonly first: number;
  readonly last: number;
}

export const parsePorts = (text: string): PortRange[] =>
  text.split(',').map((part) => {
    const [, from, to = from, protocol = 'tcp'] =
      /^([1-9]\d*)(?:-(\d+))?(?:\/(tcp|udp))?$/.exec(part.trim().toLowerCase()) ?? [];
    if (from === undefined || to === undefined)
      throw badInput('expected a port such as 80, 8000-8010 or 53/udp');
    const first = parseInteger(from, { min: 1, max: 65_535 });
    return { protocol, first, last: parseInteger(to, { min: first, max: 65_535 }) };
  });
