/** The factory type of Swift stages. */
import type { SwiftServices, SwiftStage } from '../swift-request.ts';

/** Returns undefined if the stage is not configured, which omits it from the pipeline. */
export type CreateStage = (services: SwiftServices) => SwiftStage | undefined;
