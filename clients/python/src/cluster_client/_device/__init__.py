"""The code that runs calls on devices. It is sent with each program."""
