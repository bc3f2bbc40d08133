/** A QR code. Its encoder is large, so pages load this file on demand. */
import { encode } from 'uqr';
import { w } from '../i18n/index.ts';

/** Black on white in both themes, since many scanners read no inverted code. */
export function QrCode({ text }: { readonly text: string }) {
  const { size, data } = encode(text, { border: 4 });
  const modules = data.flatMap((row, y) =>
    row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')),
  );
  return (
    <svg
      role="img"
      aria-label={w.factor.qrCode}
      viewBox={`0 0 ${size} ${size}`}
      width={4 * size}
      height={4 * size}
      shape-rendering="crispEdges"
    >
      <rect width={size} height={size} fill="white" />
      <path d={modules.join('')} fill="black" />
    </svg>
  );
}
