/** Answers 503 if there is no memory even to buffer the start of a request's body. */
import { currentTransfer } from '#common';
import type { Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline-options.ts';

export function createBodyMemory({ refuse }: PipelineOptions): Stage {
  return (exchange, next) =>
    currentTransfer()?.tryReceive(exchange.body.length) === false
      ? refuse(503, 'busy')
      : next(exchange);
}
