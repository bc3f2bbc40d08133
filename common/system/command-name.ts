/** How this program was called, for hints that a person types: `pileus` where a shell finds it, else its path. The launcher says it. */
export const self = process.env.PILEUS_COMMAND ?? './pileus';
