import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.UUID;

/** Sells tickets with JDBC and HikariCP. A sale that fails is refused, and the customer tries another one. */
class HikariTickets {
    static final String SOLD = "confirmed tickets ";

    public static void main(String[] arguments) throws Exception {
        var config = new HikariConfig();
        config.setJdbcUrl(System.getenv("JDBC_DATABASE_URL"));
        config.setAutoCommit(false);
        config.setConnectionTimeout(3000);
        config.setValidationTimeout(1000);
        config.addDataSourceProperty("connectTimeout", "3");
        config.addDataSourceProperty("socketTimeout", "2");
        var pool = new HikariDataSource(config);
        try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
            statement.execute("CREATE TABLE IF NOT EXISTS tickets (id uuid PRIMARY KEY, customer text)");
            connection.commit();
        }
        while (true) {
            try (var connection = pool.getConnection()) {
                sell(connection, UUID.randomUUID(), "customer " + System.nanoTime());
            } catch (SQLException error) {
                System.out.println(error.getSQLState() + " " + error.getMessage());
                pool.getHikariPoolMXBean().softEvictConnections();
                Thread.sleep(200);
            }
            Thread.sleep(40);
        }
    }

    static void sell(Connection connection, UUID ticket, String customer) throws SQLException {
        try (var insert = connection.prepareStatement("INSERT INTO tickets (id, customer) VALUES (?, ?)")) {
            insert.setObject(1, ticket);
            insert.setString(2, customer);
            insert.executeUpdate();
            connection.commit();
            System.out.println(SOLD + ticket);
        }
    }
}
