/** Limits the number of header lines. The HTTP parser limits their size. */
import type { Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline-options.ts';

export function createHeaderBounds(options: PipelineOptions): Stage {
  const { headerCountMax } = options.settings;
  return (exchange, next) => {
    if (exchange.rawHeaders.length / 2 > headerCountMax)
      return options.refuse(400, 'too many headers');
    return next(exchange);
  };
}
