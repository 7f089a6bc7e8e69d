// Exports of the dashboard's WebAssembly module: `src/lib.rs`.
export default function init(): Promise<unknown>;
export function start_page(): void;
export function show_metrics(root: HTMLElement, key: string, role: string): void;
