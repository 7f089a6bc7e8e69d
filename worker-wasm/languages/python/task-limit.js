// @ts-check
// The Python client's `max_tasks_per_child`: the interpreter is rolled back to its start after a number of shards.

/** The line of a program that asks for it. All jobs of its session must have the same. */
const TASK_LIMIT_DIRECTIVE = /^# tasks per interpreter: (\d+)$/m;

class TaskLimit {
  tasks = 0;
  /** Whether the limit is reached on a device without the memory for an image, so that another executor must follow. */
  isSpent = false;

  /**
   * Returns `undefined` for a program without a limit.
   * @param {Interpreter} interpreter before it loads any job
   * @param {string} code
   */
  static of(interpreter, code) {
    const limit = TASK_LIMIT_DIRECTIVE.exec(code)?.[1];
    return limit === undefined ? undefined : new TaskLimit(interpreter, Number(limit));
  }

  /**
   * @param {Interpreter} interpreter
   * @param {number} limit
   */
  constructor(interpreter, limit) {
    this.interpreter = interpreter;
    this.limit = limit;
    // Programs load after it, since they may draw entropy or set up objects in JavaScript.
    this.image = InterpreterImage.take(interpreter.python);
    this.mountedWheels = [...(interpreter.wheels.installed.get(interpreter.python) ?? [])];
  }

  /** Counts a shard. Returns whether the interpreter has lost its programs. */
  count() {
    const { image, interpreter } = this;
    this.tasks += 1;
    if (this.tasks < this.limit) return false;
    this.isSpent = image === undefined;
    if (image === undefined) return false;
    this.tasks = 0;
    image.restore();
    interpreter.wheels.installed.set(interpreter.python, new Set(this.mountedWheels));
    interpreter.forgetJobs();
    return true;
  }
}
