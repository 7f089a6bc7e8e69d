// Exports of the dashboard's WebAssembly module: `src/lib.rs` and `src/components/form_exports.rs`.
export default function init(): Promise<unknown>;
export function start_page(): void;
export function take_request(request: string): void;
export function asked_request(isQuiet: boolean): string | undefined;
export function check_args(): void;
export function tell_fault(text: string): void;
