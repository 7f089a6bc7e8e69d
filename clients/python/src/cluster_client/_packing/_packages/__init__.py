"""Finding the packages that functions need on devices."""
