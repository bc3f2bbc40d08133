/** How something went over time: one or two lines, with the most there was and what there is now. */
import { moment } from '../i18n/index.ts';

type Point = readonly [atMs: number, value: number];

export interface Curve {
  readonly name: string;
  readonly points: readonly Point[];
}

interface CurvesProps {
  readonly title: string;
  readonly of: readonly Curve[];
  /** From when to when, in ms since 1970. */
  readonly from: number;
  readonly to: number;
  readonly stepMs: number;
  /** Where the upper edge is at least. */
  readonly most?: number;
  readonly text: (value: number) => string;
}

const [width, height] = [300, 72];

export function Chart({ title, of, from, to, stepMs, most = 0, text }: CurvesProps) {
  const values = of.flatMap(({ points }) => points.map(([, value]) => value));
  const top = Math.max(most, ...values) || 1;
  const drawn = of.filter(({ points }) => points.length > 0);
  if (drawn.length === 0) return null;
  const latest = drawn.map(({ name, points }) => `${name} ${text(points.at(-1)?.[1] ?? 0)}`.trim());
  const place = ([atMs, value]: Point) =>
    `${(((atMs - from) / (to - from)) * width).toFixed(1)} ${(height * (1 - value / top)).toFixed(1)}`;
  return (
    <figure class="curves">
      <figcaption>
        {title} <small>{latest.join(' · ')}</small>
      </figcaption>
      <svg
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title}: ${latest.join(', ')}`}
      >
        {drawn.map(({ name, points }) => (
          <path key={name} d={pathOf(points, stepMs, place)} vector-effect="non-scaling-stroke">
            <title>{name}</title>
          </path>
        ))}
      </svg>
      <small class="ends">
        <span>{moment(new Date(from).toISOString())}</span>
        <span>≤ {text(top)}</span>
      </small>
    </figure>
  );
}

/** Where nothing was measured, there is no line. */
function pathOf(points: readonly Point[], stepMs: number, place: (point: Point) => string): string {
  let last = Number.NEGATIVE_INFINITY;
  return points
    .map((point) => {
      const isOn = point[0] - last <= stepMs * 2.5;
      last = point[0];
      // A point that stands alone is seen as a dot.
      return isOn ? `L${place(point)}` : `M${place(point)}h.1`;
    })
    .join('');
}
